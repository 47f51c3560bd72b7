//go:build integration

package qemu

import (
	"context"
	"crypto/rand"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/client/driver/drivertest"
	"cube/client/driver/sandbox"
	"cube/client/driver/supervised"
	"cube/internal/lib/signal"
)

// TestMain also implements the supervisor, because the driver starts this test binary again.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "supervise" {
		os.Exit(sandbox.Supervise(os.Args[2:]))
	}
	m.Run()
}

func engine(t *testing.T) drivertest.Open {
	dir := t.TempDir()
	return func(t *testing.T, owner driver.Owner) driver.Driver {
		own := filepath.Join(dir, owner.ClusterID+owner.NodeID, "qemu")
		d, err := sandbox.New(supervised.Config{Owner: owner, Dir: own}, Program{})
		if err != nil {
			t.Fatal(err)
		}
		return d
	}
}

// The other tests of the contract need a program's exit code, signals or commands.
func TestContract(t *testing.T) {
	image := writeImage(t, "halt", bootSector())
	drivertest.Run(t, drivertest.Harness{
		Engine: engine,
		Configure: func(c *driver.Config, _ drivertest.Program) {
			c.Resources.Memory = 320
			c.Options = map[string]any{"disk": "disk", "emulate": true}
			c.Volumes = []driver.Volume{image}
		},
		Break:  func(c *driver.Config) { c.Volumes = nil },
		Pauses: true,
		Only: regexp.MustCompile(
			"^(idle|fingerprint|options|start|concurrent starts|a failed|a canceled|a pause)"),
	})
}

func TestGuestKeepsItsDiskInAVolume(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	volume := t.TempDir()
	must(t, os.Chmod(volume, 0o777))
	userData := writeImage(t, "user-data",
		[]byte("echo boot >>/disk/boots; echo boots: $(wc -l </disk/boots); cat /seed/meta-data /seed/secrets/*"))
	c := &driver.Config{
		Owner: driver.Owner{ClusterID: rand.Text(), NodeID: rand.Text()}, Key: driver.Key{Allocation: api.MakeID(0, 1)},
		Job: "vm", Task: "vm", Dir: t.TempDir(), Resources: api.Resources{CPU: 1000, Memory: 512},
		Env:     map[string]string{"PATH": "/guest", "NETWORK": "only for the guest"},
		Options: map[string]any{"disk": "disk", "emulate": true, "volume": "data"},
		Volumes: []driver.Volume{
			{Path: "../../../bin/guest/disk.qcow2", Destination: "/artifacts/disk", ReadOnly: true}, // 'make tools'
			{Path: userData.Path, Destination: "/cloud-init/user-data", ReadOnly: true},
			{Path: writeImage(t, "key", []byte("swordfish\n")).Path, Destination: "/secrets/key", ReadOnly: true},
			{Name: "data", Path: volume, Destination: `/a,driver=raw "$(false)`},
		},
	}
	d := engine(t)(t, c.Owner)
	await := func(want string) {
		t.Helper()
		for {
			logs, err := d.Logs(t.Context(), c.Key.Allocation, api.LogRequest{Tail: -1})
			must(t, err)
			text, err := io.ReadAll(logs)
			must(t, err, logs.Close())
			if strings.Contains(string(text), want) {
				return
			}
			if !signal.Pause(ctx, 100*time.Millisecond) {
				t.Fatalf("the log lacks %q:\n%s", want, text)
			}
		}
	}
	start := func() driver.Handle {
		c.Key.Restarts++
		h, _, err := d.Start(ctx, c, nil)
		must(t, err)
		t.Cleanup(func() {
			_, err := d.Stop(context.Background(), h, "SIGKILL", 0)
			must(t, err, d.Remove(context.Background(), h))
		})
		return h
	}
	first := start()
	await("swordfish")
	await(`"NETWORK": "only for the guest"`)
	start()
	await("Another virtual machine is using the disk")
	if killed, err := d.Stop(ctx, first, "", time.Minute); killed || err != nil {
		t.Fatalf("Stop = %v, %v", killed, err)
	}
	await("shut down cleanly")
	start()
	await("boots: 2")
}
