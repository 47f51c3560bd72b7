package qemu

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"cube/api"
	"cube/client/driver"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func sector(parts map[int]string) []byte {
	data := make([]byte, 512)
	for at, text := range parts {
		copy(data[at:], text)
	}
	return data
}

// bootSector returns a raw image that halts the processor.
func bootSector() []byte { return sector(map[int]string{0: "\xfa\xf4", 510: "\x55\xaa"}) }

func writeImage(t *testing.T, name string, data []byte) driver.Volume {
	file := filepath.Join(t.TempDir(), name)
	must(t, os.WriteFile(file, data, 0o644))
	return driver.Volume{Path: file, Destination: "/artifacts/disk", ReadOnly: true}
}

func wantError(t *testing.T, want string, options api.QEMUOptions, mounts ...driver.Volume) {
	t.Helper()
	if _, err := findDisk(mounts, options); !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("%s: got %v, want %q", options.Disk, err, want)
	}
}

func TestHostileImagesAreRefused(t *testing.T) {
	const qcow2 = "QFI\xfb\x00\x00\x00\x03"
	for want, data := range map[string][]byte{
		"<nil>":         sector(map[int]string{0: qcow2}),
		"backing file":  sector(map[int]string{0: qcow2, 15: "\x80", 510: "\x55\xaa"}),
		"external data": sector(map[int]string{0: qcow2, 79: "\x04"}),
		"neither":       sector(map[int]string{0: "KDMV"}),
		"first sector":  []byte(qcow2),
	} {
		wantError(t, want, api.QEMUOptions{Disk: "disk"}, writeImage(t, "a", data))
	}
	dir := t.TempDir()
	must(t, os.Symlink(writeImage(t, "a", bootSector()).Path, dir+"/link"), syscall.Mkfifo(dir+"/pipe", 0o600))
	for name, want := range map[string]string{"dir/link": "escapes", "dir/pipe": "regular", "../usr/x": "not one of"} {
		wantError(t, want, api.QEMUOptions{Disk: name}, driver.Volume{Path: dir, Destination: "/artifacts/dir"})
	}
}

func TestVolumeRefusesAnotherArtifact(t *testing.T) {
	volume := driver.Volume{Name: "data", Path: t.TempDir(), Destination: "/data"}
	options := api.QEMUOptions{Disk: "disk", Volume: "data"}
	d, err := findDisk([]driver.Volume{writeImage(t, "old", bootSector()), volume}, options)
	must(t, err)
	must(t, os.WriteFile(filepath.Join(volume.Path, filepath.Base(d.path)), bootSector(), 0o600))
	wantError(t, "another artifact", options, writeImage(t, "new", bootSector()), volume)
	wantError(t, "<nil>", options, writeImage(t, "old", bootSector()), volume)
}

func TestPortForwards(t *testing.T) {
	n := driver.Network{Address: "10.0.0.1", UDP: []string{"b"}, Public: []string{"b"},
		Ports: []api.PortBinding{{Label: "a", Host: 20000, To: 22}, {Label: "b", Host: 53}}}
	got := userNetwork(n.Member(driver.Key{}).Ports)
	if !strings.HasSuffix(got, ",hostfwd=tcp::22-:22,hostfwd=udp::53-:53") {
		t.Errorf("got %q", got)
	}
}

func TestKVMNeedsTheProcessor(t *testing.T) {
	for flags, want := range map[string]bool{"fpu vmx": true, "svm sse": true, "hypervisor svm_lock": false} {
		if canVirtualize(strings.NewReader("processor\t: 0\nflags\t\t: "+flags)) != want {
			t.Errorf("%s: want %v", flags, want)
		}
	}
}

func TestMonitorHasALongPathAndIsNoLink(t *testing.T) {
	home := filepath.Join(t.TempDir(), strings.Repeat("x", 200))
	must(t, os.Mkdir(home, 0o700))
	t.Chdir(home)
	other, err := net.Listen("unix", "other")
	must(t, err, os.Symlink("other", monitorSocket))
	defer other.Close()
	if _, err := dialMonitor(home); err == nil {
		t.Error("followed the link")
	}
	must(t, os.Rename("other", monitorSocket))
	monitor, err := dialMonitor(home)
	must(t, err)
	monitor.Close()
}
