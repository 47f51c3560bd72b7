package process

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestParseUsage(t *testing.T) {
	const stat = "4711 (a (b) c) S 1 4711 4711 0 -1 4194560 2345 0 1 0 150 25 0 0 20 0 8 0 1234 1 2 3"
	const status = "Name:\tcube\nVmHWM:\t  2048 kB\nVmRSS:\t  1024 " +
		"kB\nThreads:\t8\nvoluntary_ctxt_switches:\t7\nnonvoluntary_ctxt_switches:\t3\n"
	u, err := parseUsage(stat, status)
	if want := (Usage{CPU: 1750 * time.Millisecond, RSS: 1 << 20, PeakRSS: 2 << 20, Threads: 8,
		Switches: 10}); err != nil || u != want {
		t.Errorf("%+v, %v; want %+v", u, err, want)
	}
	for _, bad := range []struct{ stat, status string }{
		{"4711 (a) S 1", status},
		{strings.Replace(stat, "150", "x", 1), status},
		{stat, "Name:\tcube\nState:\tZ (zombie)\n"},
	} {
		if u, err := parseUsage(bad.stat, bad.status); err == nil {
			t.Errorf("%q: %+v", bad, u)
		}
	}
}

// TestProcess starts, measures, stops and kills a process.
func TestProcess(t *testing.T) {
	dir := t.TempDir()
	p, err := Start("/bin/sh",
		[]string{"-c", "trap 'echo asked; exit 3' INT; echo here; while :; do sleep 0.01; done"}, dir+"/1", nil)
	if err != nil {
		t.Fatal(err)
	}
	for Tail(dir+"/1") != "here\n" {
		select {
		case <-p.Exited():
			t.Fatal(p.Err())
		default:
		}
	}
	if u, err := ReadUsage(p.PID()); err != nil || u.RSS == 0 || u.OpenFDs == 0 {
		t.Errorf("%+v, %v", u, err)
	}
	if err := p.Stop(t.Context()); err == nil || !strings.Contains(err.Error(), "exit status 3") ||
		!strings.HasSuffix(err.Error(), "here\nasked\n") {
		t.Errorf("got %v", err)
	}
	if _, err := ReadUsage(p.PID()); err == nil {
		t.Error("ReadUsage succeeded for an exited process")
	}
	p, err = Start("/bin/sleep", []string{"1000"}, filepath.Join(dir, "2"), nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(p.Died(), p.Kill()); err != nil {
		t.Error(err)
	}
	if err := p.Err(); err == nil || !strings.Contains(err.Error(), "signal: killed") {
		t.Errorf("got %v", err)
	}
	if err := p.Kill(); err == nil || !strings.Contains(err.Error(), os.ErrClosed.Error()) {
		t.Errorf("killed again: %v", err)
	}
	if _, err := Start(dir, nil, dir+"/3", nil); err == nil {
		t.Error("started a directory")
	}
}

func TestChildOutlivesTheCallersThread(t *testing.T) {
	for range 3 { // One round may get the main thread, which never exits.
		var p *Process
		var err error
		thread := make(chan int)
		go func() {
			runtime.LockOSThread()
			p, err = Start("sleep", []string{"600"}, filepath.Join(t.TempDir(), "log"), nil)
			thread <- syscall.Gettid()
		}()
		for id := <-thread; id != os.Getpid() && syscall.Tgkill(os.Getpid(), id, 0) == nil; {
			runtime.Gosched()
		}
		if err != nil {
			t.Fatal(err)
		}
		_ = syscall.Kill(p.PID(), syscall.SIGTERM)
		<-p.Exited()
		if err := p.Stop(t.Context()); err == nil || !strings.Contains(err.Error(), "terminated") {
			t.Errorf("got %v, want the child to live until SIGTERM", err)
		}
	}
}

func TestDiedNamesTheProcessTheCauseAndTheLog(t *testing.T) {
	for end, cause := range map[string]string{"exit 0": "status 0", "exit 3": "status 3", "kill -9 $$": "killed"} {
		p, err := Start("/bin/sh", []string{"-c", "echo last words; " + end}, filepath.Join(t.TempDir(), "log"), nil)
		if err != nil {
			t.Fatal(err)
		}
		<-p.Exited()
		got := fmt.Sprint(errors.Join(p.Died(), p.Kill()))
		for _, want := range []string{"/bin/sh", cause, "last words"} {
			if !strings.Contains(got, want) {
				t.Errorf("%s: %q is missing from %q", end, want, got)
			}
		}
	}
}
