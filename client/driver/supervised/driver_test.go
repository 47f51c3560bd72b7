package supervised

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"go.uber.org/goleak"

	"cube/client/driver"
	"cube/client/driver/cgroup"
	"cube/client/driver/drivertest"
	"cube/internal/test/hello/helloimage"
	"cube/internal/test/tier"
)

// helloVariable is the environment variable that contains the path of the program that test instances run.
const helloVariable = "CUBE_TEST_HELLO"

// TestMain also implements the supervisor, because the driver starts this test binary again.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "supervise" {
		os.Exit(Supervise(os.Args[2:], nil))
	}
	os.Exit(withHello(m))
}

func withHello(m *testing.M) int {
	dir, err := os.MkdirTemp("", "cube-raw-exec-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute) // the build cache may be empty
	defer cancel()
	path, err := helloimage.Binary(ctx, dir)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	os.Setenv(helloVariable, path)
	code := m.Run()
	if code == 0 {
		if err := goleak.Find(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
	}
	return code
}

func open(t testing.TB, owner driver.Owner, dir string) *Driver {
	t.Helper()
	d, err := New(Config{Owner: owner, Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// configure translates a program into arguments for hello.
func configure(c *driver.Config, p drivertest.Program) {
	c.Command = os.Getenv(helloVariable)
	c.Args = p.Flags()
	if p.Serve {
		c.Env["CUBE_PORT_http"] = strconv.Itoa(c.Ports[0].Host)
	}
}

// command translates a program into a command for Exec.
func command(p drivertest.Program) []string {
	c := &driver.Config{Env: map[string]string{}}
	configure(c, p)
	return append([]string{os.Getenv(helloVariable)}, c.Args...)
}

func TestContract(t *testing.T) {
	tier.DependsOn(t, "cube/internal/test/hello")
	drivertest.Run(t, drivertest.Harness{
		Engine: func(t *testing.T) drivertest.Open {
			dir := t.TempDir()
			return func(t *testing.T, owner driver.Owner) driver.Driver {
				return open(t, owner, filepath.Join(dir, owner.ClusterID+owner.NodeID))
			}
		},
		Configure:   configure,
		Command:     command,
		Break:       func(c *driver.Config) { c.Command = "/no/such/program" },
		Ports:       true,
		Surrounding: true,
		Pauses:      true,
		OOM:         CgroupVersion(cgroup.Root) != "",
		Counts:      CgroupVersion(cgroup.Root) != "",
	})
}
