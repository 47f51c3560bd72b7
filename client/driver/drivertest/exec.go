package drivertest

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"

	"cube/api"
	"cube/client/driver"
)

// exec runs a command to completion and returns its output.
func (b *bench) exec(d driver.Driver, h driver.Handle, r driver.ExecRequest) (code int, stdout, stderr string) {
	b.Helper()
	var out, errs bytes.Buffer
	r.Stdout, r.Stderr = &out, &errs
	code, err := d.Exec(b.ctx, h, &r)
	if err != nil {
		b.Errorf("exec %q: %v", r.Command, err)
	}
	return code, out.String(), errs.String()
}

func execReturnsCodeAndOutput(b *bench) {
	d := b.driver()
	h, _ := b.start(d, b.config(Program{}))
	for _, p := range []Program{
		{Lines: 2, Ends: true, ExitCode: 3},
		{Lines: 2, Ends: true},
		{Ends: true, ExitCode: 255},
	} {
		code, out, errs := b.exec(d, h, driver.ExecRequest{Command: b.h.Command(p)})
		if want := lines("out", 1, p.Lines); code != p.ExitCode || out != want || errs != lines("err", 1, p.Lines) {
			b.Errorf("%+v: got code %d, stdout %q, stderr %q; want code %d, stdout %q", p, code, out,
				errs, p.ExitCode, want)
		}
	}
	noStreams := &driver.ExecRequest{Command: b.h.Command(Program{Lines: 2, Ends: true, ExitCode: 4})}
	if code, err := d.Exec(b.ctx, h, noStreams); code != 4 || err != nil {
		b.Errorf("Exec without streams = %d, %v", code, err)
	}
	if i := b.onlyInstance(d); !i.Running || i.Handle != h {
		b.Errorf("List after Exec = %+v, want %+v running", i, h)
	}
}

func execReadsStdin(b *bench) {
	d := b.driver()
	h, _ := b.start(d, b.config(Program{}))
	// Send enough data to exceed the combined pipe buffers between the test and the command.
	sent := make([]byte, 1<<20)
	_, _ = rand.Read(sent) // never fails
	for _, in := range [][]byte{sent, nil} {
		code, out, _ := b.exec(d, h, driver.ExecRequest{Command: b.h.Command(Program{Echo: true}),
			Stdin: io.NopCloser(bytes.NewReader(in))})
		if code != 0 || out != string(in) {
			b.Errorf("read back %[2]d of %[1]d bytes, exit code %[3]d", len(in), len(out), code)
		}
	}
	code, out, _ := b.exec(d, h, driver.ExecRequest{Command: b.h.Command(Program{Echo: true})})
	if code != 0 || out != "" {
		b.Errorf("without stdin: got exit code %d and output %q", code, out)
	}
}

// execIgnoresStdin runs a command that exits without reading its input.
func execIgnoresStdin(b *bench) {
	d := b.driver()
	h, _ := b.start(d, b.config(Program{}))
	read, write := io.Pipe()
	defer write.Close()
	r := driver.ExecRequest{Command: b.h.Command(Program{Ends: true, ExitCode: 6}), Stdin: read}
	if code, _, _ := b.exec(d, h, r); code != 6 {
		b.Errorf("exit code = %d, want 6", code)
	}
	if _, err := write.Write([]byte("late")); !errors.Is(err, io.ErrClosedPipe) {
		b.Errorf("writing to stdin after the process exited returned %v, want an error", err)
	}
}

func execSeesEnvironment(b *bench) {
	d := b.driver()
	c := b.config(Program{Lines: 1})
	c.Env["GREETING"] = "hello\tworld = 1"
	c.WorkDir = "/tmp"
	h, _ := b.start(d, c)
	b.awaitOutput(d, h.Key.Allocation, "out 1\n")
	for _, dir := range []string{"", "/"} {
		r := driver.ExecRequest{Command: b.h.Command(Program{Show: true, Ends: true}),
			Env: map[string]string{"CUBE_TEST": "no", "MORE": "x=y"}, WorkDir: dir}
		_, out, _ := b.exec(d, h, r)
		var got struct {
			Env map[string]string
			Dir string
		}
		if err := json.Unmarshal([]byte(out), &got); err != nil {
			b.Fatalf("failed to parse output %q: %v", out, err)
		}
		for k, want := range map[string]string{"GREETING": "hello\tworld = 1", "CUBE_TEST": "no", "MORE": "x=y"} {
			if got.Env[k] != want {
				b.Errorf("got %s=%q, want %q", k, got.Env[k], want)
			}
		}
		want := dir
		if dir == "" {
			want = c.WorkDir
		}
		if got.Dir != want {
			b.Errorf("working directory = %q, want %q", got.Dir, want)
		}
	}
}

func execOfMissingCommand(b *bench) {
	d := b.driver()
	h, _ := b.start(d, b.config(Program{}))
	for _, command := range [][]string{{"no-such-command"}, {"/no/such/command", "x"}} {
		var out bytes.Buffer
		code, err := d.Exec(b.ctx, h, &driver.ExecRequest{Command: command, Stdout: &out, Stderr: &out})
		notFound := code == driver.ExecNotFound && api.CodeOf(err) == api.CodeInvalid
		if !notFound || !strings.Contains(err.Error(), command[0]) {
			b.Errorf("Exec(%q) = %d, %v (%s), want 127 and an error naming the command", command, code, err,
				api.CodeOf(err))
		}
		if out.Len() > 0 {
			b.Errorf("Exec(%q) wrote %q, want no output", command, &out)
		}
		b.Logf("got error: %v", err)
	}
	if i := b.onlyInstance(d); !i.Running || i.Handle != h {
		b.Errorf("List after Exec = %+v, want %+v running", i, h)
	}
}

func execInStoppedInstance(b *bench) {
	d := b.driver()
	h, _ := b.start(d, b.config(Program{}))
	b.stop(d, h, "SIGKILL", 0)
	refused := func(when string) {
		b.Helper()
		code, err := d.Exec(b.ctx, h, &driver.ExecRequest{Command: b.h.Command(Program{Ends: true})})
		if code != -1 || api.CodeOf(err) != api.CodeConflict {
			b.Errorf("Exec in an instance that %s returned %d, %v (%s)", when, code, err, api.CodeOf(err))
		}
		b.Logf("got error: %v", err)
	}
	refused("has exited")
	if i := b.onlyInstance(d); i.Running {
		b.Errorf("List after Exec = %+v", i)
	}
	b.remove(d, h)
	refused("was removed")
	if l := b.list(d); len(l) != 0 {
		b.Errorf("List after Exec = %+v", l)
	}
}

func execEndsWithItsContext(b *bench) {
	d := b.driver()
	h, _ := b.start(d, b.config(Program{}))
	for _, tty := range []bool{false, true} {
		mark := rand.Text()
		ctx, cancel := context.WithCancel(b.ctx)
		in, typing := io.Pipe()
		read, write := io.Pipe()
		stop := context.AfterFunc(ctx, func() { write.CloseWithError(ctx.Err()) })
		done := make(chan error, 1)
		go func() {
			r := &driver.ExecRequest{Command: b.h.Command(Program{Lines: 1, Echo: true, Args: []string{mark}}),
				TTY: tty, Stdin: in, Stdout: write}
			_, err := d.Exec(ctx, h, r)
			write.Close()
			done <- err
		}()
		b.await(read, "out 1")
		cancel()
		if err := <-done; !errors.Is(err, context.Canceled) {
			b.Errorf("canceled Exec returned %v", err)
		}
		if pid := processWith(mark); pid != "" {
			b.Errorf("process %s is still running after cancellation", pid)
		}
		stop()
		typing.Close()
	}
	if i := b.onlyInstance(d); !i.Running || i.Handle != h {
		b.Errorf("List after Exec = %+v, want %+v running", i, h)
	}
}

// processWith returns the PID of the local process whose arguments include the given marker, or "" if there is none.
func processWith(mark string) (pid string) {
	found, err := filepath.Glob("/proc/[0-9]*/cmdline")
	if err != nil {
		return ""
	}
	for _, path := range found {
		if text, err := os.ReadFile(path); err == nil && bytes.Contains(text, []byte(mark)) {
			return filepath.Base(filepath.Dir(path))
		}
	}
	return ""
}

func execEndsWithItsInstance(b *bench) {
	d := b.driver()
	h, _ := b.start(d, b.config(Program{}))
	in, typing := io.Pipe()
	defer typing.Close()
	read, write := io.Pipe()
	type result struct {
		code int
		err  error
	}
	done := make(chan result, 1)
	go func() {
		code, err := d.Exec(b.ctx, h, &driver.ExecRequest{Command: b.h.Command(Program{Lines: 1, Echo: true}),
			Stdin: in, Stdout: write})
		write.Close()
		done <- result{code, err}
	}()
	b.await(read, "out 1\n")
	b.stop(d, h, "SIGKILL", 0)
	if r := <-done; r.code == 0 && r.err == nil {
		b.Errorf("Exec succeeded although its instance was killed")
	}
}

func execSignals(b *bench) {
	d := b.driver()
	h, _ := b.start(d, b.config(Program{}))
	signals := make(chan syscall.Signal)
	read, write := io.Pipe()
	done := make(chan int, 1)
	go func() {
		r := &driver.ExecRequest{Command: b.h.Command(Program{Lines: 1, Echo: true}), Stdout: write, Signals: signals}
		in, typing := io.Pipe()
		defer typing.Close()
		r.Stdin = in
		code, err := d.Exec(b.ctx, h, r)
		if err != nil {
			b.Errorf("Exec failed after a signal: %v", err)
		}
		write.Close()
		done <- code
	}()
	b.await(read, "out 1\n")
	signals <- syscall.SIGTERM
	if code := <-done; code != 128+int(syscall.SIGTERM) {
		b.Errorf("exit code after SIGTERM = %d, want 143", code)
	}
}

func execTerminal(b *bench) {
	d := b.driver()
	h, _ := b.start(d, b.config(Program{}))
	in, typing := io.Pipe()
	read, write := io.Pipe()
	sizes := make(chan api.WindowSize)
	var errs bytes.Buffer
	done := make(chan int, 1)
	go func() {
		r := &driver.ExecRequest{
			Command: b.h.Command(Program{Size: true, ExitCode: 9}), TTY: true,
			Size:  api.WindowSize{Rows: 40, Columns: 100},
			Stdin: in, Stdout: write, Stderr: &errs, Resize: sizes,
		}
		code, err := d.Exec(b.ctx, h, r)
		if err != nil {
			b.Errorf("exec with a terminal: %v", err)
		}
		write.Close()
		done <- code
	}()
	b.await(read, "40x100\r\n") // the terminal translates \n to \r\n
	sizes <- api.WindowSize{Rows: 50, Columns: 120}
	b.await(read, "50x120\r\n")
	var rest sync.WaitGroup
	rest.Go(func() { _, _ = io.Copy(io.Discard, read) })
	typing.Close() // Close stdin. In TTY mode, the driver must translate this into an EOF control character.
	if code := <-done; code != 9 {
		b.Errorf("exit code = %d, want 9", code)
	}
	rest.Wait()
	if errs.Len() > 0 {
		b.Errorf("stderr = %q, want none with a terminal", &errs)
	}
}

func execsAtTheSameTime(b *bench) {
	d := b.driver()
	h, _ := b.start(d, b.config(Program{}))
	var all sync.WaitGroup
	for n := range 6 {
		all.Go(func() {
			r := driver.ExecRequest{Command: b.h.Command(Program{Lines: n, Ends: true, ExitCode: n})}
			if code, out, _ := b.exec(d, h, r); code != n || out != lines("out", 1, n) {
				b.Errorf("command %d: got exit code %d and output %q", n, code, out)
			}
		})
	}
	all.Wait()
}
