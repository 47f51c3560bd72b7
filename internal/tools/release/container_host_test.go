//go:build long

package main

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// containerHost is a machine that runs Docker, and whose power can be cut. Its data directory, with the volumes, is on
// a disk of its own, which then loses what hasn't been synced.
type containerHost struct {
	*machine
	network string
	dir     string // has the file "disk" and its mount point "data"
}

func bootContainerHost(t *testing.T, releases, network, name string) *containerHost {
	dir := t.TempDir()
	shell(t, dir, "mkdir data; truncate -s 8G disk; mkfs.ext4 -q disk; mount -o loop disk data")
	t.Cleanup(func() { shell(t, dir, "umount data") })
	// Docker keeps its data in a volume, because overlayfs can't be stacked on the container's own overlayfs.
	m := boot(t, releases, network, name, "--volume", dir+"/data:/var/lib/cube", "--volume", "/var/lib/docker",
		"--device", "/dev/net/tun", "--cap-add", "DAC_READ_SEARCH", "--security-opt", "systempaths=unconfined")
	m.run("systemctl enable --now docker")
	return &containerHost{m, network, dir}
}

// shell runs a script on the test's own machine.
func shell(t *testing.T, dir, script string) {
	t.Helper()
	_, err := execute(context.Background(), dir, nil, "bash", "-eo", "pipefail", "-c", script)
	check(t, err)
}

// load copies an image from the test's own engine.
func (h *containerHost) load(image string) {
	h.t.Helper()
	shell(h.t, "", "docker save "+image+" | docker exec --interactive "+h.id+" docker load")
}

// cutPower ends all processes, without a word to their peers or to the disk.
func (h *containerHost) cutPower() {
	h.t.Helper()
	const shutDown, withoutFlush = 0x8004587d, 2 // EXT4_IOC_SHUTDOWN, EXT4_GOING_FLAGS_NOLOGFLUSH
	data, err := os.Open(filepath.Join(h.dir, "data"))
	check(h.t, err)
	defer data.Close()
	docker(h.t, "network", "disconnect", h.network, h.id)
	docker(h.t, "kill", h.id)
	check(h.t, unix.IoctlSetPointerInt(int(data.Fd()), shutDown, withoutFlush))
}

// powerOn boots the machine after cutPower.
func (h *containerHost) powerOn() {
	h.t.Helper()
	// The disk is copied, because any mount namespace that was created meanwhile keeps the dead file system alive.
	shell(h.t, h.dir, "umount data; cp --sparse=always disk copy; mv copy disk; mount -o loop disk data")
	docker(h.t, "network", "connect", h.network, h.id)
	docker(h.t, "start", h.id)
}

// containers returns a line with the name and the start time of each running container.
func (h *containerHost) containers() string {
	h.t.Helper()
	return h.run("docker inspect --format '{{.Name}} {{.State.StartedAt}}' $(docker ps --quiet)")
}
