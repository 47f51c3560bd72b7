package clustertest

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cube/agent/server/images"
	"cube/api"
	"cube/internal/lib/ociarchive/archivetest"
	"cube/internal/test/cubetest"
	"cube/internal/test/memnet"
)

// deployImage pushes an image and makes it the current one of a job.
func deployImage(m *cubetest.Server, t *testing.T, name string, layers ...string) api.ImageManifest {
	t.Helper()
	image := archivetest.NewFor(t, "amd64", layers...)
	for _, b := range image.Blobs() {
		_, err := m.Images.UploadBlob(cubetest.AsOwner(), "default", api.BlobUpload{Blob: b},
			bytes.NewReader(image.Content[b.Digest]))
		cubetest.WantCode(t, err, "")
	}
	push := api.ImagePush{Namespace: "default", Name: name, Tag: "1", ImageManifest: image.ImageManifest}
	_, err := m.Images.CommitImage(cubetest.AsOwner(), push, api.WriteMeta{})
	cubetest.WantCode(t, err, "")
	j := cubetest.Job(name, 0)
	j.Tasks[0].Image = "cube.internal/" + name + ":1"
	m.Register(j)
	return image.ImageManifest
}

func layerFiles(t *testing.T, dir string, want int) []string {
	t.Helper()
	files, _ := filepath.Glob(filepath.Join(dir, "images/*/*"))
	if len(files) != want {
		t.Fatalf("got %q, want %d files", files, want)
	}
	return files
}

func flipLastByte(t *testing.T, file string) {
	content, err := os.ReadFile(file)
	cubetest.WantCode(t, err, "")
	content[len(content)-1]++
	cubetest.WantCode(t, os.WriteFile(file, content, 0o600), "")
}

func TestBackupsIncludeImages(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		dir := t.TempDir()
		old := startWithBackups(t, nil, directoryTarget(dir, time.Hour, 2))
		base := strings.Repeat("plaintext", 500_000) // two parts
		var versions []api.ImageManifest
		// The base is stored once, and each kept backup adds a layer and a configuration.
		for i, files := range []int{4, 6, 6} {
			versions = append(versions, deployImage(old, t, "web", base, strings.Repeat("app", i+1)))
			backUp(old)
			layerFiles(t, dir, files)
		}
		last := backups(old).Backups[0]
		key, err := old.Keyring.ClusterKey()
		cubetest.WantCode(t, err, "")
		old.Crash()

		withKey := api.RestoreOptions{RecoveryKey: key.RecoveryKey()}
		m := startWithBackups(t, nil, directoryTarget(dir, time.Hour, 1))
		cubetest.WantCode(t, m.Backups.RestoreBackup(cubetest.AsOwner(), last.Name, withKey, api.WriteMeta{}), "")
		resume(m)
		time.Sleep(time.Minute)
		list, _, err := m.Images.ListImages(cubetest.AsOwner(), api.Query{})
		if len(list) != 3 {
			t.Fatal(list, err)
		}
		for _, image := range list {
			if image.Incomplete != (image.Digest() == versions[0].Digest()) {
				t.Errorf("only the first image should be incomplete: %+v", image)
			}
		}
		backUp(m)
		m.Crash()

		for _, file := range layerFiles(t, dir, 6) { // The backups from before the restore keep their layers.
			if content, _ := os.ReadFile(file); bytes.Contains(content, []byte("plaintext")) {
				t.Errorf("%s is not encrypted", file)
			}
			flipLastByte(t, file)
		}
		m = startWithBackups(t, nil, directoryTarget(dir, time.Hour, 1))
		cubetest.WantWords(t, m.Backups.RestoreBackup(cubetest.AsOwner(), last.Name, withKey, api.WriteMeta{}),
			"the state is restored, but not the images of web: "+dir+": the layer is damaged")
		if m.Snapshot().Job("web") == nil {
			t.Error("the job was not restored")
		}
	})
}

func TestLostLayers(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		dir := t.TempDir()
		m := startWithBackups(t, nil, directoryTarget(dir, time.Hour, 1))
		lose := func(b api.Blob) {
			file := filepath.Join(m.Config.DataDir, "images/default", strings.TrimPrefix(b.Digest, "sha256:"))
			cubetest.WantCode(t, os.Remove(file), "")
		}
		lose(deployImage(m, t, "api", "one").Layers[0])
		web := deployImage(m, t, "web", "two")
		list, err := m.Backups.BackUp(cubetest.AsOwner(), api.WriteMeta{})
		if err != nil || len(list.Backups) != 1 || len(list.Errors) != 1 {
			t.Fatalf("want a backup and an error, got %+v, %v", list, err)
		}
		layerFiles(t, dir, 3)
		m.RestartLeadership()
		time.Sleep(11 * time.Minute)
		wantBackupProblem(m, api.SeverityError, `not the image of job "api"`)
		if got := backups(m).Backups; len(got) != 2 {
			t.Errorf("retries must neither add nor delete backups: %+v", got)
		}
		deployImage(m, t, "api", "one")
		time.Sleep(6 * time.Minute)
		wantBackupProblem(m, "", "")

		// The server and the store repair each other.
		for _, file := range layerFiles(t, dir, 4) {
			flipLastByte(t, file)
		}
		backUp(m)
		lose(web.Layers[0])
		content, err := m.Images.OpenLayer(t.Context(), images.Layer{Namespace: "default", Blob: web.Layers[0]})
		if err != nil {
			t.Fatal(err)
		}
		defer content.Close()
		_, err = io.Copy(io.Discard, content)
		cubetest.WantCode(t, err, "")
	})
}
