//go:build integration

package java

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"cube/client/driver"
	"cube/client/driver/drivertest"
	"cube/client/driver/sandbox"
	"cube/client/driver/supervised"
	"cube/internal/test/hello/helloimage"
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
		own := filepath.Join(dir, owner.ClusterID+owner.NodeID, "java")
		d, err := sandbox.New(supervised.Config{Owner: owner, Dir: own}, Program{})
		if err != nil {
			t.Fatal(err)
		}
		return d
	}
}

func TestContract(t *testing.T) {
	dir := t.TempDir()
	hello, err := helloimage.Binary(t.Context(), dir)
	if err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("javac", "-d", dir, "testdata/Hello.java").CombinedOutput(); err != nil {
		t.Fatalf("javac: %v: %s", err, out)
	}
	drivertest.Run(t, drivertest.Harness{
		Engine: engine,
		Configure: func(c *driver.Config, p drivertest.Program) {
			jvm := strings.Fields(fmt.Sprintf("-XX:MaxDirectMemorySize=1g -Dcode=%d -Dlines=%d -Dignore=%t -Dshow=%t",
				p.ExitCode, p.Lines, p.IgnoreTerm, p.Show))
			if p.Ends {
				jvm = append(jvm, fmt.Sprint("-Dafter=", p.After.Milliseconds()))
			}
			drivertest.Attach(c)
			if p.Serve {
				jvm = append(jvm, fmt.Sprint("-Dport=", c.Attachment.Ports[0].To))
			}
			c.Args = p.Args
			c.Options = map[string]any{"class": "Hello", "class_path": []string{"app"},
				"jvm_options": append(jvm, "-Xint", "-XX:+UseSerialGC")} // to fit into the tests' memory limits
			c.Volumes = []driver.Volume{{Path: dir, Destination: "/artifacts/app", ReadOnly: true},
				{Path: hello, Destination: "/artifacts/hello", ReadOnly: true}}
		},
		Command: func(p drivertest.Program) []string { return append([]string{"/artifacts/hello"}, p.Flags()...) },
		Break:   func(c *driver.Config) { c.Options = map[string]any{"class": "Hello", "version": 999} },
		Ports:   true, Surrounding: true, Pauses: true, OOM: true, Counts: true,
	})
}
