//go:build integration && rclone

package e2e

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/agent/server/storage/backup/s3test"
	"cube/internal/test/hello/helloimage"
	"cube/internal/test/waittest"
)

// TestRestoreLatestBackupFromS3 destroys the only server and restores the cluster on an empty one, which has nothing
// but the store's address and keys, and the recovery key.
func TestRestoreLatestBackupFromS3(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	store := s3test.Start(t)
	to := store.Address + "/prod"
	settings := write(t, "store.hcl", store.Block(to, s3test.Secret))
	server := &process{name: "s1", bind: "127.0.188.1", dir: filepath.Join(t.TempDir(), "data"), log: &lockedBuffer{},
		args: []string{"-server"}}
	f := &fleet{t: t, servers: []*process{server}}
	server.start(t)
	t.Cleanup(f.close)
	f.applySettings(store.Block(to, s3test.Secret, "keep = 1"))
	f.comesToSay(generous, "every 1h to "+to+", last verified", "cluster", "status")
	f.join("n1", "127.0.188.2")
	f.learnID()
	f.does("task", "run", write(t, "web.hcl", fmt.Sprintf(strings.Replace(survivorTask, "18101", "18188", 1),
		helloimage.Tag)))
	f.setSecret(0, "db", "hunter2")
	before := f.agree("web", 1, generous)
	key := write(t, "key", f.does("operator", "recovery-key"))

	f.says(1, "SignatureDoesNotMatch: check the keys in the backup block", "settings", "apply",
		write(t, "wrong.hcl", store.Block(to, "wrong")))
	name := strings.TrimSpace(f.does("operator", "backup", "now", "-t", "{{(index .Backups 0).Name}}"))
	f.wantMetrics(`cube_backup_interval_seconds{to="`+to+`"} 3600`,
		`cube_backup_verified_timestamp_seconds{to="`+to+`"} 1.`)

	server.reinstall(t)
	f.comesToSay(generous, "other 1\n", "operator", "backup", "list", "-settings", settings, "-recovery-key", key,
		"-t", `{{range .Backups}}{{if eq .Cluster $.Cluster}}this{{else}}other{{end}} {{.Jobs}}{{"\n"}}{{end}}`)
	refuses := func(want string, args ...string) {
		t.Helper()
		identity := []string{"operator", "backup", "list", "-settings", settings, "-t", "{{.Cluster}}"}
		cluster := f.does(identity...)
		out := f.says(1, want, args...)
		if _, refusal, _ := strings.Cut("\n"+out, "\nError"); strings.Count(refusal, "\n") != 1 {
			t.Errorf("want an error of one line:\n%s", out)
		}
		f.says(0, cluster, identity...)
		f.says(1, "not found", "task", "status", "web")
		if left, _ := filepath.Glob(filepath.Join(server.dir, "server", "restore-*")); len(left) > 0 {
			t.Errorf("a refused restore has left the files %q", left)
		}
	}
	refuses("encrypted with another key", "operator", "backup", "restore", "-yes", "-settings", settings,
		"latest")

	restore := []string{"operator", "backup", "restore", "-yes", "-recovery-key", key, "-settings", settings, "latest"}
	file := filepath.Join(store.Dir, "prod", name+".state")
	content, err := os.ReadFile(file)
	if err == nil {
		err = os.WriteFile(file, content[:len(content)/2], 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	refuses("the file is incomplete", restore...)
	if err := os.WriteFile(file, content, 0o600); err != nil {
		t.Fatal(err)
	}
	f.says(0, "Restored backup "+name, restore...)

	waittest.Eventually(f.t, "the node is back", generous, func() error { return f.nodesReady(1) })
	if after := f.agree("web", 1, generous); !slices.Equal(before, after) {
		t.Errorf("the containers changed from %v to %v", before, after)
	}
	f.says(0, "keep              = 1", "settings", "show")
	f.does("operator", "backup", "now")
	f.says(0, "hunter2", "secret", "get", "db")
	f.comesToSay(100*time.Second, name, "audit", "-json")
	if log := server.log.String(); strings.Contains(log, s3test.Secret) {
		t.Errorf("the log contains the store's secret key:\n%s", log)
	}
}

func (f *fleet) wantMetrics(lines ...string) {
	f.t.Helper()
	body, err := f.up().Download(f.t.Context(), "/v1/metrics")
	if err != nil {
		f.t.Fatal(err)
	}
	defer body.Close()
	text, err := io.ReadAll(body)
	for _, line := range lines {
		if !strings.Contains(string(text), "\n"+line) {
			f.t.Errorf("no %s in the metrics (%v):\n%s", line, err, text)
		}
	}
}
