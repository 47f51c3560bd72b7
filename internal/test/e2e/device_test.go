//go:build integration

package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/waittest"
)

// TestDevices configures a device file twice, and a GPU that Docker cannot provide. Instances must get their devices in
// their containers until none are left. When one stops, the next one must start.
func TestDevices(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	path := ""
	for _, p := range []string{"/dev/fuse", "/dev/net/tun", "/dev/kvm", "/dev/loop-control"} {
		if _, err := os.Stat(p); err == nil {
			path = p
			break
		}
	}
	if path == "" {
		t.Fatal("this machine has none of the device files for this test. Load one, for example with modprobe fuse")
	}
	config := write(t, "agent.hcl", fmt.Sprintf(`client {
  device "file" {
    model      = "plain"
    count      = 2
    attributes = { path = %q }
  }
  device "gpu" {
    model      = "A100"
    ids        = ["GPU-00000000-0000-0000-0000-000000000000"]
    attributes = { vendor = "nvidia" }
  }
}
`, path))
	f := newAlone(t, "127.0.9.3", "-config", config)

	// Two half shares and one full share use up both devices.
	opens := func(name string, count int, share string) string {
		return write(t, name+".hcl", fmt.Sprintf(`task %q {
  image = "cube/hello:1"
  count = %d
  args  = ["-listen", "none", "-show", "-open", %q]
  resources {
    device "file" {
      share = %s
      constraint {
        attribute = "device.model"
        value     = "plain"
      }
    }
  }
}
`, name, count, path, share))
	}
	for _, file := range []string{opens("half", 2, "0.5"), opens("whole", 1, "1")} {
		f.does("task", "run", file)
	}
	f.held(1000, 1000, 0)
	for _, c := range f.running() {
		said := docker(t, "logs", c.ID)
		if !strings.Contains(said, "opened "+path) || !strings.Contains(said, `"CUBE_DEVICE_FILE":"file-0`) {
			t.Errorf("output of a container that should open %s:\n%s", path, said)
		}
	}
	f.does("task", "run", "-detach", opens("third", 1, "0.25"))
	waittest.Eventually(f.t, "the third task cannot be placed", 100*time.Second, func() error {
		if code, out := f.cube("task", "status", "third"); code != 0 || !strings.Contains(out, "file") ||
			!strings.Contains(out, "not placed") {
			return fmt.Errorf("exit code %d:\n%s", code, out)
		}
		return nil
	})
	f.does("task", "stop", "half")
	waittest.Eventually(f.t, "the third task runs on the free device", 100*time.Second, func() error { return f.placed("third", 1) })

	// Docker does not have this GPU here, and says so in a single line.
	gpu := write(t, "gpu.hcl",
		"task \"gpu\" {\n  image = \"cube/hello:1\"\n  resources {\n    device \"gpu\" {}\n  }\n}\n")
	f.does("task", "run", "-detach", gpu)
	f.comesToSay(generous, "GPU-00000000-0000-0000-0000-000000000000: ", "task", "status", "gpu")
}

// held waits until the given share of each device of the only node is in use, in thousandths.
func (f *fleet) held(want ...int) {
	f.t.Helper()
	waittest.Eventually(f.t, "devices in use", 100*time.Second, func() error {
		nodes, _, err := f.up().ListNodes(f.t.Context(), api.Query{})
		if err != nil {
			return err
		}
		var got []int
		for _, u := range nodes[0].DeviceUse {
			got = append(got, u.Held)
		}
		if fmt.Sprint(got) != fmt.Sprint(want) {
			return fmt.Errorf("%v thousandths are in use, want %v", got, want)
		}
		return nil
	})
}

// placed returns an error unless the given number of instances of a job is running.
func (f *fleet) placed(job string, want int) error {
	allocs, _, err := f.up().JobAllocations(f.t.Context(), job, api.Query{})
	if err != nil {
		return err
	}
	running := 0
	for _, a := range allocs {
		if a.Phase == api.PhaseRunning {
			running++
		}
	}
	if running != want {
		return fmt.Errorf("%d instances are running, want %d", running, want)
	}
	return nil
}
