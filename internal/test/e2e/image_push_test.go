//go:build integration

package e2e

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/lib/ociarchive"
	"cube/internal/lib/ociarchive/archivetest"
	"cube/internal/test/tier"
)

// maxPushMemory limits the memory of the CLI and the agent during a push, whatever the size of the archive.
const maxPushMemory = 150 << 20

// filesIn returns the paths of all files below a directory.
func filesIn(t *testing.T, dir string) (files []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			files = append(files, path)
		}
		return err
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
	return files
}

// peakMemory returns the highest resident memory of a process so far in bytes, or 0 if the process has exited. The
// usage that wait reports is no substitute, because it includes the memory of the parent before the exec.
func peakMemory(p *os.Process) (size int64) {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.Pid))
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	_, _ = fmt.Sscan(rest, &size)
	return size << 10
}

// pushArchive pipes an archive into 'cube image push' and returns the exit code and the output. It checks that the
// command stays below maxPushMemory, and leaves no files in or next to its working and temporary directories.
func pushArchive(t *testing.T, address string, archive func(io.Writer) error) (code int, output string) {
	t.Helper()
	dir, out := t.TempDir(), &bytes.Buffer{}
	cmd := exec.CommandContext(t.Context(), binary, "image", "push", "-")
	cmd.Dir, cmd.Stdout, cmd.Stderr = filepath.Join(dir, "work"), out, out
	cmd.Env = append(os.Environ(), "CUBE_ADDR="+address, "TMPDIR="+cmd.Dir)
	stdin, err := cmd.StdinPipe()
	if err := errors.Join(err, os.Mkdir(cmd.Dir, 0o700), cmd.Start()); err != nil {
		t.Fatal(err)
	}
	peak, exited := peakMemory(cmd.Process), make(chan struct{})
	go func() {
		defer close(exited)
		_ = archive(stdin) // fails if the command refuses the archive before its end
		stdin.Close()
		_ = cmd.Wait() // The caller checks the exit code.
	}()
	for running := true; running; {
		select {
		case <-exited:
			running = false
		case <-time.After(10 * time.Millisecond):
			peak = max(peak, peakMemory(cmd.Process))
		}
	}
	t.Logf("the command used %s of memory: %s", api.FormatBytes(peak), tail(out.String(), 6))
	if left := filesIn(t, dir); peak == 0 || peak > maxPushMemory || len(left) > 0 {
		t.Errorf("the command used %s of memory and left the files %q", api.FormatBytes(peak), left)
	}
	return cmd.ProcessState.ExitCode(), out.String()
}

func (p *process) wantLowMemory(t *testing.T) {
	t.Helper()
	peak := peakMemory(p.cmd.Process)
	t.Logf("the agent used %s of memory", api.FormatBytes(peak))
	if peak == 0 || peak > maxPushMemory {
		t.Errorf("the agent's memory must stay below %s", api.FormatBytes(maxPushMemory))
	}
}

// randomImage returns a function that writes an image with one incompressible layer, without holding it in memory.
func randomImage(t *testing.T, size int64) (layer api.Blob, archive func(io.Writer) error) {
	content := func() io.Reader { return io.LimitReader(rand.NewChaCha8([32]byte{}), size) }
	sum := sha256.New()
	if _, err := io.Copy(sum, content()); err != nil {
		t.Fatal(err)
	}
	layer = api.Blob{Digest: fmt.Sprintf("sha256:%x", sum.Sum(nil)), Size: size}
	config := fmt.Appendf(nil, `{"os": "linux", "architecture": %q, "rootfs": {"diff_ids": [%q]}}`, runtime.GOARCH,
		layer.Digest)
	m := api.ImageManifest{Config: ociarchive.BlobOf(config), Layers: []api.Blob{layer}}
	return layer, func(w io.Writer) error {
		return ociarchive.Write(w, "large:1", m, 0, func(b api.Blob) (io.ReadCloser, error) {
			if b == layer {
				return io.NopCloser(content()), nil
			}
			return io.NopCloser(bytes.NewReader(config)), nil
		})
	}
}

// TestResumeImagePush cuts the connection after 60% of a layer. Only the interrupted chunk may be sent again.
func TestResumeImagePush(t *testing.T) {
	t.Parallel()
	layer, archive := randomImage(t, tier.Size[int64](36<<20, 2<<30))
	node := bootMachine(t, "vm")
	agent := newSoloAgent(t, node, "127.0.0.1", "-config",
		write(t, "agent.hcl", "server {\nimage_store_size = \"3GiB\"\n}")).boot()
	link := newMeteredLink(t, node.apiAddress())
	link.cutAt.Store(layer.Size * 6 / 10)
	code, out := pushArchive(t, link.address, archive)
	if code != 0 || !strings.Contains(out, "retrying: ") || link.cutAt.Load() != 0 {
		t.Fatalf("exit code %d, want 0 after a retry:\n%s", code, out)
	}
	extra := link.sent.Load() - layer.Size
	t.Logf("sent %s in addition to the layer's %s", api.FormatBytes(extra), api.FormatBytes(layer.Size))
	if overhead := layer.Size / 1000; extra < 0 || extra > api.MaxBlobChunk+overhead {
		t.Errorf("the upload did not resume after the last complete chunk")
	}
	stored := node.sh(t, "cat %s/server/images/*/*%s | sha256sum", agent.dir,
		strings.TrimPrefix(layer.Digest, "sha256:"))
	if !strings.HasPrefix("sha256:"+stored, layer.Digest) {
		t.Errorf("the server's file has the digest %s, want %s", stored, layer.Digest)
	}
	agent.wantLowMemory(t)
}

// TestAttackExportFromRemoteEngine pushes an image from an engine in another network namespace. There, a stranger
// listens on the address at which the command would receive the image.
func TestAttackExportFromRemoteEngine(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f, remote := newAlone(t, "127.0.231.2"), bootMachine(t, "builder")
	awaitText(t, "Docker's log", "API listen on", remote.startDocker(t).String)
	remote.sh(t, "docker load -i %s", write(t, "image.tar", string(archivetest.New(t, "code").Archive(t, "web:1"))))
	var listener net.Listener
	if err := inNamespace(string(remote.network), func() (err error) {
		listener, err = net.Listen("tcp", "127.0.0.1:5559")
		return err
	}); err != nil {
		t.Fatal(err)
	}
	requests := &lockedBuffer{}
	stranger := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintln(requests, r.Method, r.URL)
		if r.URL.Path != "/v2/" {
			http.NotFound(w, r)
		}
	})}
	defer stranger.Close()
	go stranger.Serve(listener)

	t.Setenv("DOCKER_HOST", "unix://"+remote.path("/run/docker.sock"))
	f.says(0, "exporting the whole image: the engine cannot reach", "image", "push", "web:1")
	f.says(0, "[web:1]", "image", "list", "-t", "{{range .}}{{.Tags}}{{end}}")
	if seen := requests.String(); !strings.Contains(seen, "/manifests/") || strings.Contains(seen, "/blobs/") {
		t.Errorf("the stranger must only see the test pull, but has seen:\n%s", seen)
	}
}

func fromBytes(archive []byte) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := w.Write(archive)
		return err
	}
}

// emptyEntries returns a function that writes an archive with n entries that have no content.
func emptyEntries(n int, header func(i int) tar.Header) func(io.Writer) error {
	return func(w io.Writer) error {
		files := tar.NewWriter(w)
		for i := range n {
			if err := files.WriteHeader(new(header(i))); err != nil {
				return err
			}
		}
		return files.Close()
	}
}

// gzipBomb returns a gzip stream that expands to the given number of MiB.
func gzipBomb(t *testing.T, mib int) []byte {
	var member bytes.Buffer
	w := gzip.NewWriter(&member)
	if _, err := w.Write(make([]byte, 1<<20)); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return bytes.Repeat(member.Bytes(), mib)
}

func TestBadImagesAreRefused(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.231.1")
	address, store := f.up().Address(), filepath.Join(f.servers[0].dir, "server", "images")
	image := archivetest.New(t, "the content of the layer")
	good := image.Archive(t, "web:1")
	link := func(kind byte) func(io.Writer) error {
		return emptyEntries(1, func(int) tar.Header {
			return tar.Header{Typeflag: kind, Name: "manifest.json", Linkname: "/etc/passwd"}
		})
	}
	for _, c := range []struct {
		name, want string
		archive    func(io.Writer) error
	}{
		{"half an archive", "incomplete", fromBytes(good[:len(good)/2-100])},
		{"parent directory", "invalid path", fromBytes(archivetest.Tar(t, "../escape", "x"))},
		{"symbolic link", "no manifest.json", link(tar.TypeSymlink)},
		{"hard link", "no manifest.json", link(tar.TypeLink)},
		{"wrong digest", "is corrupt", fromBytes(bytes.Replace(good, []byte("the content"), []byte("bad content"), 1))},
		{"a million entries", "more than 5000 entries", emptyEntries(1e6, func(i int) tar.Header {
			return tar.Header{Name: fmt.Sprint(i)}
		})},
		// The short bomb exceeds maxPushMemory, but not the size limit for archives.
		{"gzip bomb", tier.Size("is corrupt", "expands to more than 10"),
			fromBytes(archivetest.Tar(t, "layer", string(gzipBomb(t, tier.Size(200, 20<<10))),
				"config", string(image.Content[image.Digest()]),
				"manifest.json", `[{"Config": "config", "RepoTags": ["web:1"]}]`))},
	} {
		code, out := pushArchive(t, address, c.archive)
		if code != 1 || !strings.Contains(out, c.want) || strings.Count(out, "\n") != 1 {
			t.Errorf("%s: exit code %d, want 1 and one line with %q:\n%s", c.name, code, c.want, out)
		}
	}

	// A client other than the CLI can send a bomb straight to the server.
	at := api.BlobUpload{Blob: api.Blob{Digest: image.Digest(), Size: 64 << 20}}
	_, err := f.up().UploadBlob(t.Context(), api.DefaultNamespace, at, bytes.NewReader(make([]byte, at.Size)))
	if api.CodeOf(err) != api.CodeInvalid || !strings.Contains(err.Error(), "must not exceed") {
		t.Errorf("an oversized chunk: %v", err)
	}
	f.servers[0].wantLowMemory(t)
	if left := filesIn(t, store); len(left) > 0 {
		t.Errorf("refused pushes have left the files %q", left)
	}

	architectures := slices.DeleteFunc([]string{"arm64", "amd64"}, func(a string) bool { return a == runtime.GOARCH })
	foreign := archivetest.NewFor(t, architectures[0], "x").Archive(t, "foreign:1")
	if code, out := pushArchive(t, address, fromBytes(foreign)); code != 0 {
		t.Fatalf("exit code %d:\n%s", code, out)
	}
	out := f.says(1, "'docker build --platform linux/"+runtime.GOARCH+"'", "task", "run",
		write(t, "web.hcl", `task "web" { image = "cube.internal/foreign:1" }`))
	if strings.Count(out, "\n") != 1 {
		t.Errorf("the error takes more than one line:\n%s", out)
	}
	f.says(1, "not found", "task", "status", "web")
}
