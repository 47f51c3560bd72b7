//go:build integration

package docker

import (
	"context"
	"os"
	"testing"
	"time"

	"go.uber.org/goleak"

	"cube/client/driver"
	"cube/client/driver/drivertest"
	"cube/internal/test/hello/helloimage"
)

// TestMain builds the image for the tests. If there is no engine, the tests fail instead of being skipped, because
// skipped tests would look as if they had passed.
func TestMain(m *testing.M) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute) // the build cache may be empty
	defer cancel()
	if _, err := helloimage.Ensure(ctx); err != nil {
		os.Stderr.WriteString("these tests need a Docker engine and the Go command: " + err.Error() + "\n")
		os.Exit(1)
	}
	goleak.VerifyTestMain(m)
}

func open(t testing.TB, owner driver.Owner, dir string) *Driver {
	t.Helper()
	d, err := New(Config{Owner: owner, DataDir: dir})
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// configure translates a program into arguments for the hello image.
func configure(c *driver.Config, p drivertest.Program) {
	c.Image = helloimage.Tag
	c.Args = p.Flags()
	if p.Serve {
		c.Args = append([]string{"-listen", ":8080"}, c.Args...)
	}
}

// command translates a program into a command for Exec.
func command(p drivertest.Program) []string {
	c := &driver.Config{Env: map[string]string{}}
	configure(c, p)
	return append([]string{"/hello"}, c.Args...)
}

func TestContract(t *testing.T) {
	drivertest.Run(t, drivertest.Harness{
		Engine: func(t *testing.T) drivertest.Open {
			dir := t.TempDir()
			return func(t *testing.T, owner driver.Owner) driver.Driver {
				return open(t, owner, dir+"/"+owner.ClusterID+owner.NodeID)
			}
		},
		Configure: configure,
		Command:   command,
		Break: func(c *driver.Config) {
			c.User = "no-such-user"
		},
		Ports:       true,
		Surrounding: true,
		Pauses:      true,
		OOM:         true,
		Counts:      true,
		Parts:       true,
		Networks:    true,
	})
}
