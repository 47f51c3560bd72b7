package supervised

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/client/driver/cgroup"
	"cube/client/driver/drivertest"
)

type harness struct {
	*drivertest.Programs
	*Driver
}

func newHarness(t *testing.T) *harness {
	s := &harness{}
	s.Programs = drivertest.NewPrograms(t, func(owner driver.Owner) driver.Driver {
		s.Driver = open(t, owner, t.TempDir())
		return s.Driver
	})
	return s
}

// ended waits for a process that is not our child to exit.
func (s *harness) ended(i identity) {
	s.Helper()
	p, err := i.open()
	if err != nil {
		s.Fatal(err)
	}
	if p == nil {
		return
	}
	defer p.close()
	if err := p.wait(s.Ctx); err != nil {
		s.Errorf("process %d is still alive: %v", i.PID, err)
	}
}

func TestSupervisorKilled(t *testing.T) {
	t.Parallel()
	s := newHarness(t)
	h := s.Launch(s.Command("sleep", "1000"))
	state, err := parseData(h.Data)
	if err != nil {
		t.Fatal(err)
	}
	if err := syscall.Kill(state.Supervisor.PID, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	if x := s.AwaitExit(h); x.Signal != int(syscall.SIGKILL) || x.Message != "the supervisor was killed" {
		t.Errorf("an instance whose supervisor was killed ended with %+v", x)
	}
	s.ended(state.Program)
	if err := s.Remove(s.Ctx, h); err != nil {
		t.Error(err)
	}
	left, err := filepath.Glob(filepath.Join(cgroup.Root, "*", "cube", s.text.Format(h.Key.Allocation)+"-0"))
	if err != nil || len(left) != 0 {
		t.Errorf("control groups are left behind: %v, %v", left, err)
	}
}

// TestSupervisorIgnoresShutdownSignals sends the signals that terminals and init systems use to stop an agent's
// processes.
func TestSupervisorIgnoresShutdownSignals(t *testing.T) {
	t.Parallel()
	s := newHarness(t)
	h := s.Launch(s.Command("sh", "-c", "echo up; exec sleep 1000"))
	s.FirstLine(h)
	state, err := parseData(h.Data)
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range []syscall.Signal{syscall.SIGHUP, syscall.SIGINT, syscall.SIGTERM} {
		if err := syscall.Kill(state.Supervisor.PID, n); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := s.Stop(s.Ctx, h, "SIGINT", 20*time.Second); err != nil {
		t.Fatal(err)
	}
	if x := s.AwaitExit(h); x.Signal != int(syscall.SIGINT) || x.Code != 130 {
		t.Errorf("after a SIGINT to the program itself it ended with %+v", x)
	}
}

func TestDescendantsEndToo(t *testing.T) {
	t.Parallel()
	s := newHarness(t)
	// One process runs in the program's session. The other runs in a different session, and its parent has already
	// ended.
	h := s.Launch(s.Command("sh", "-c",
		`sleep 1000 & one=$!; setsid sh -c 'sleep 1000 & echo $!' | { read two; echo $one $two; }; exec sleep 1000`))
	var Children []identity
	for field := range strings.FieldsSeq(s.FirstLine(h)) {
		pid, err := strconv.Atoi(field)
		if err != nil {
			t.Fatal(err)
		}
		i, ok := identify(pid)
		if !ok {
			t.Fatalf("process %d does not exist", pid)
		}
		Children = append(Children, i)
	}
	if len(Children) != 2 {
		t.Fatalf("got the descendants %v, want two", Children)
	}
	if _, err := s.Stop(s.Ctx, h, "SIGTERM", 20*time.Second); err != nil {
		t.Fatal(err)
	}
	for _, i := range Children {
		if _, alive := identify(i.PID); alive {
			t.Errorf("process %d outlived its instance", i.PID)
		}
	}
}

// TestAnotherProcessIsLeftAlone uses a handle whose PIDs now belong to this test process.
func TestAnotherProcessIsLeftAlone(t *testing.T) {
	t.Parallel()
	s := newHarness(t)
	boot, err := BootID()
	if err != nil {
		t.Fatal(err)
	}
	self, ok := identify(os.Getpid())
	if !ok {
		t.Fatal("this process does not exist")
	}
	previous := identity{PID: self.PID, Start: self.Start - 1}
	for what, st := range map[string]Run{
		"the PIDs have been reused":                 {Boot: boot, Supervisor: previous, Program: previous},
		"the node rebooted":                         {Boot: "another", Supervisor: self, Program: self},
		"only the supervisor's PID has been reused": {Boot: boot, Supervisor: previous, Program: self},
	} {
		h := driver.Handle{Key: driver.Key{Allocation: 99}, Data: st.data()}
		// If Stop signalled this process, the test would end here.
		if _, err := s.Stop(s.Ctx, h, "SIGKILL", 0); err != nil {
			t.Errorf("%s: %v", what, err)
		}
	}
}

func TestEnvironment(t *testing.T) {
	t.Setenv("CUBE_AGENT_SECRET", "hush")
	s := newHarness(t)
	c := s.Command("env")
	c.Env = map[string]string{"GREETING": "hello", "LANG": "C"}
	got := s.Complete(c)
	if strings.Contains(got, "hush") {
		t.Errorf("the program sees the agent's environment: %s", got)
	}
	for _, want := range []string{"GREETING=hello\n", "LANG=C\n", "PATH="} {
		if !strings.Contains(got, want) {
			t.Errorf("the program does not see %q: %s", want, got)
		}
	}
	c = s.Command("pwd")
	if got := strings.TrimSpace(s.Complete(c)); got != filepath.Join(c.Dir, "work") {
		t.Errorf("the program runs in %s, want %s", got, filepath.Join(c.Dir, "work"))
	}
}

// TestStartErrors is not parallel, because a concurrent fork could keep its file open for writing ("text file busy").
func TestStartErrors(t *testing.T) {
	s := newHarness(t)
	text := filepath.Join(t.TempDir(), "text")
	if err := os.WriteFile(text, []byte("no program"), 0o700); err != nil {
		t.Fatal(err)
	}
	for command, want := range map[string]string{
		"":                 "no command given",
		"no-such-command":  "command not found: no-such-command is not in PATH",
		"/no/such/command": "no such file or directory",
		"/tmp":             "permission denied",
		text:               "exec format error",
	} {
		_, _, err := s.Start(s.Ctx, s.Command(command), func(string) {})
		var failed *driver.StartError
		if !errors.As(err, &failed) || !failed.Permanent || !strings.Contains(err.Error(), want) ||
			strings.Contains(err.Error(), "\n") {
			t.Errorf("the command %q returns %v, want %q", command, err, want)
		}
	}
	c := s.Command("true")
	for _, dir := range []string{"/no/such/directory", text, text + "/x"} {
		c.WorkDir = dir
		if _, _, err := s.Start(s.Ctx, c, func(string) {}); err == nil ||
			!strings.Contains(err.Error(), "work_dir "+dir+" is not a directory") {
			t.Errorf("the directory %s returns %v", dir, err)
		}
	}
	if list, err := s.List(s.Ctx); err != nil || len(list) != 0 {
		t.Errorf("the failed starts left %+v, %v", list, err)
	}
}

func TestOutputIsBounded(t *testing.T) {
	t.Parallel()
	s := newHarness(t)
	s.logSize = 64 << 10
	h := s.Launch(s.Command("seq", "200000")) // 1.3 MB of output
	l, err := s.Logs(s.Ctx, h.Key.Allocation, api.LogRequest{Tail: -1, Follow: true})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if _, err := io.Copy(io.Discard, l); err != nil {
		t.Errorf("following rotated output returns %v", err)
	}
	s.AwaitExit(h)
	if got, want := s.OutputOf(h, api.LogRequest{Tail: 2}), "199999\n200000\n"; got != want {
		t.Errorf("the last two lines are %q, want %q", got, want)
	}
	home, _ := s.archive.Dir(h.Key.Allocation)
	files, err := filepath.Glob(filepath.Join(runDir(home, 0), "output-*"))
	if err != nil {
		t.Fatal(err)
	}
	var size int64
	for _, f := range files {
		if i, err := os.Stat(f); err == nil {
			size += i.Size()
		}
	}
	// A single read can exceed the size limit of a file, and each line takes two additional bytes on disk.
	if len(files) > logFiles || size > int64(logFiles*(s.logSize+64<<10)) {
		t.Errorf("%d bytes are kept in %d files", size, len(files))
	}
}

func TestDamagedFiles(t *testing.T) {
	t.Parallel()
	s := newHarness(t)
	damaged, c := s.Command("true"), s.Command("sleep", "1000")
	h := s.Launch(c)
	s.AwaitExit(s.Launch(damaged))
	if err := os.WriteFile(filepath.Join(runDir(damaged.Dir, 0), stateFile), []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	if list, err := s.List(s.Ctx); err != nil || len(list) != 1 || list[0].Handle != h {
		t.Errorf("with one damaged run, List returns %+v, %v, want %+v", list, err, h)
	}
	s.AwaitExit(s.Launch(damaged)) // this replaces the damaged run
}

func TestNoSuchSignal(t *testing.T) {
	t.Parallel()
	s := newHarness(t)
	h := s.Launch(s.Command("sleep", "1000"))
	if _, err := s.Stop(s.Ctx, h, "SIGNOTHING", 0); err == nil {
		t.Error("an unknown signal is accepted")
	}
	if _, _, err := s.Start(s.Ctx, s.Command("sleep", "0"), func(string) {}); err != nil {
		t.Error(err)
	}
}

func TestOnlyRootMayRunAProgramAsAnotherUser(t *testing.T) {
	uid := os.Getuid()
	if _, err := credentialOf(fmt.Sprintf("%d:0", uid+1)); (err == nil) != (uid == 0) {
		t.Errorf("as user %d: %v", uid, err)
	}
}

func TestOpenFilesLimit(t *testing.T) {
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		t.Fatal(err)
	}
	defer syscall.Setrlimit(syscall.RLIMIT_NOFILE, &files)
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: 512, Max: files.Max}); err != nil {
		t.Fatal(err)
	}
	s := newHarness(t)
	c := s.Command("sh")
	c.Args = []string{"-c", "ulimit -n"}
	if got, want := s.Complete(c), fmt.Sprintln(min(files.Max, driver.OpenFiles)); got != want {
		t.Errorf("the limit is %q, want %q", got, want)
	}
}
