//go:build integration && linux

package docker

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"cube/internal/test/waittest"
)

func TestContainerdRoot(t *testing.T) {
	dir := t.TempDir()
	root, socket := filepath.Join(dir, "its root"), filepath.Join(dir, "sock")
	config := filepath.Join(dir, "config.toml")
	if err := os.WriteFile(config, []byte("version = 2\ndisabled_plugins = [\"io.containerd.grpc.v1.cri\"]\n"),
		0o600); err != nil {
		t.Fatal(err)
	}
	containerd := exec.Command("containerd", "--config", config, "--root", root, "--address", socket, "--state",
		filepath.Join(dir, "state"))
	if err := containerd.Start(); err != nil {
		t.Fatal(err)
	}
	defer containerd.Wait()
	defer containerd.Process.Kill()
	waittest.Eventually(t, "containerd listens", time.Minute, func() error {
		if got := containerdRoot(t.Context(), socket); got != root {
			return &os.PathError{Op: "found", Path: got, Err: os.ErrInvalid}
		}
		return nil
	})
}

func TestDroppingChain(t *testing.T) {
	runtime.LockOSThread() // The thread ends with the test, and its network namespace with it.
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct{ nft, want string }{
		{"add table inet host; add chain inet host pass { type filter hook forward priority 0; policy drop; }", ""},
		{"add table ip docker-bridges", "chain pass in table host"},
		{"add chain inet host pass { policy accept; }", ""},
	} {
		if out, err := exec.Command("nft", step.nft).CombinedOutput(); err != nil {
			t.Fatalf("nft %s: %v: %s", step.nft, err, out)
		}
		if got := droppingChain(t.Context()); got != step.want {
			t.Errorf("after %q: got %q, want %q", step.nft, got, step.want)
		}
	}
}
