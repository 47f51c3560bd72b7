//go:build integration

package e2e

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"cube/internal/test/hello/helloimage"
	"cube/internal/test/tier"
)

// binary and helloBinary are the paths of the programs that TestMain builds.
var binary, helloBinary string

// programsVariable is set in the copies of this process that onOwnMachine starts. It names the directory with the
// programs.
const programsVariable = "CUBE_TEST_PROGRAMS"

func TestMain(m *testing.M) {
	if err := runTests(m); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func runTests(m *testing.M) (err error) {
	// Two tests keep a core busy. More only slow each other down, until they time out. A -parallel flag overrides this.
	if err := flag.Set("test.parallel", fmt.Sprint(2*runtime.GOMAXPROCS(0))); err != nil {
		return err
	}
	dir := os.Getenv(programsVariable)
	if dir == "" {
		dir, err = os.MkdirTemp("", "cube-e2e-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(dir)
		if err := buildPrograms(dir); err != nil {
			return err
		}
	}
	binary, helloBinary = filepath.Join(dir, "cube"), filepath.Join(dir, "hello")
	// No test may use the developer's own credentials.
	if err := errors.Join(os.Setenv("XDG_CONFIG_HOME", dir), os.Unsetenv("CUBE_TOKEN"),
		os.Unsetenv("CUBE_TOKEN_FILE")); err != nil {
		return err
	}
	m.Run() // the caller of TestMain exits with its result
	return nil
}

func buildPrograms(dir string) error {
	build := exec.Command("go", "build", "-ldflags=-s -w", "-o", dir, "cube")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("build cube: %w\n%s", err, out)
	}
	if _, err := helloimage.Binary(context.Background(), dir); err != nil {
		return err
	}
	// Some tests run the binary as other users.
	return errors.Join(os.Chmod(dir, 0o755), os.Chmod(filepath.Join(dir, "cube"), 0o755))
}

// onOwnMachine runs the calling test in parallel with the others, in a copy of this process on a new machine with
// Docker, and returns true. The test must then return. In the copy, it returns false.
//
// There, the test can use any loopback port and change its environment, and all that it starts ends with it. A test
// that only uses machines that it boots itself calls t.Parallel instead.
func onOwnMachine(t *testing.T, flagsOfCopy ...string) bool {
	t.Helper()
	if isCopy() {
		t.TempDir() // As in bootMachine, the directories must outlast the processes.
		return false
	}
	t.Parallel()
	m := bootMachine(t, "vm").withDocker(t)
	self, selfErr := os.Executable()
	dir, dirErr := os.Getwd()
	temp, tempErr := os.MkdirTemp("", "") // t.TempDir is too long for the paths of sockets
	if err := errors.Join(selfErr, dirErr, tempErr, os.Chmod(temp, 0o777|os.ModeSticky)); err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(temp)
	defer m.halt()
	// A shell starts background jobs with SIGINT ignored, and the programs under test would inherit that.
	cmd := m.command("env", "--default-signal", "--chdir", dir, self, "-test.v", "-test.run", selectTest(t),
		"-test.parallel=100", fmt.Sprint("-test.timeout=", tier.Size(20*time.Minute, time.Hour)))
	cmd.Args = append(cmd.Args, flagsOfCopy...)
	cmd.Env = append(cmd.Env, programsVariable+"="+filepath.Dir(binary), cgroupVariable+"="+m.cgroup, "TMPDIR="+temp)
	out := &lockedBuffer{}
	cmd.Stdout, cmd.Stderr = out, out
	err := m.start(cmd)
	if err == nil {
		err = cmd.Wait()
	}
	t.Log("\n" + out.String())
	if err != nil || !strings.Contains(out.String(), "--- PASS: "+t.Name()+" ") {
		t.Errorf("the test did not pass on its machine: %v", err)
	}
	return true
}

// isCopy reports whether onOwnMachine has started this process.
func isCopy() bool { return os.Getenv(programsVariable) != "" }

// selectTest returns a -run pattern for t, and for those of its subtests that the user selected.
func selectTest(t *testing.T) string {
	levels := strings.Split(t.Name(), "/")
	for i, name := range levels {
		levels[i] = "^" + regexp.QuoteMeta(name) + "$"
	}
	selected := strings.Split(flag.Lookup("test.run").Value.String(), "/")
	return strings.Join(append(levels, selected[min(len(levels), len(selected)):]...), "/")
}

// needsOwnMachine stops a test that is about to use the developer's ports or Docker engine.
func needsOwnMachine(t *testing.T) {
	t.Helper()
	if !isCopy() {
		t.Fatal("this test must start with: if onOwnMachine(t) { return }")
	}
}

// copyHello puts the hello program into dir and returns its path.
func copyHello(t *testing.T, dir string) string {
	t.Helper()
	path := filepath.Join(dir, "hello")
	// If this process wrote the file, a concurrent fork could keep it open, and running it would fail with ETXTBSY.
	if out, err := exec.Command("cp", helloBinary, path).CombinedOutput(); err != nil {
		t.Fatalf("copy hello: %v: %s", err, out)
	}
	return path
}
