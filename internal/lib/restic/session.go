package restic

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"cube/api/brief"
	"cube/api/wording"
	"cube/internal/lib/priority"
	"cube/internal/model"
)

const (
	maxLine    = 64 << 10 // bytes; the rest of a line of output is dropped
	maxMessage = 300      // bytes of restic's words in an error
	// exitIncomplete is restic's exit code for a snapshot that lacks some files.
	exitIncomplete = 3
)

var errIncomplete = errors.New("some files could not be read")

// session is what the runs of one operation share. Its paths are those that the program sees.
type session struct {
	relay              *relay
	twin               Twin
	password           string
	root               string // "" unless the program is confined
	program, dir, temp string
	cpuTime            time.Duration // of all runs so far
	copies             string        // see Source
}

// directory is what an operation backs up or restores.
type directory struct {
	path     string
	writable bool
	copies   string // optional; see Source
}

// open calls operation with a new session, which only that goroutine may run commands in.
func (r Repository) open(ctx context.Context, dir *directory, operation func(context.Context, *session) error) error {
	if r.Twin != nil {
		return r.openTwin(ctx, dir, operation)
	}
	program, err := Find(nil)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	s := &session{password: r.Password, program: program}
	s.relay, err = startRelay(ctx, r.Handler, cancel)
	if err != nil {
		return err
	}
	defer s.relay.close()
	return onOwnThread(func() (err error) {
		if dir != nil && os.Geteuid() == 0 {
			if err := s.confine(dir); err != nil {
				return fmt.Errorf("failed to confine restic to the volume: %w", err)
			}
			return operation(ctx, s)
		}
		if dir != nil {
			s.copies = dir.copies
			s.dir, err = filepath.EvalSymlinks(dir.path)
			if err != nil {
				return err
			}
		}
		s.temp, err = r.makeTemp()
		if err != nil {
			return fmt.Errorf("failed to create a temporary directory for restic: %w", err)
		}
		defer os.RemoveAll(s.temp)
		return operation(ctx, s)
	})
}

func (r Repository) makeTemp() (string, error) {
	parent := cmp.Or(r.TempDir, os.TempDir())
	if err := os.MkdirAll(parent, 0o700); err != nil {
		return "", err
	}
	return os.MkdirTemp(parent, "cube-restic-")
}

// command is one run of the program. Only args is required.
type command struct {
	args    []string
	dir     string // defaults to the session's
	stdin   io.Reader
	stdout  io.Writer
	line    func(string) // gets each line of output, except what goes to stdout
	started func(pid int)
}

func (s *session) run(ctx context.Context, c command) error {
	if s.twin != nil {
		return s.runTwin(ctx, c)
	}
	out := &output{each: c.line}
	cmd := exec.CommandContext(ctx, s.program, c.args...)
	cmd.Dir = cmp.Or(c.dir, s.dir)
	cmd.Env = []string{"RESTIC_REPOSITORY=rest:" + s.relay.url(), "RESTIC_PASSWORD=" + s.password,
		"RESTIC_CACHE_DIR=" + s.temp, "TMPDIR=" + s.temp, "PATH=" + os.Getenv("PATH"), "GOMEMLIMIT=512MiB",
		fmt.Sprint("RESTIC_PROGRESS_FPS=", 1/progressInterval.Seconds())}
	cmd.SysProcAttr = &syscall.SysProcAttr{Chroot: s.root, Pdeathsig: syscall.SIGKILL, Setsid: true}
	cmd.Stdin = c.stdin
	cmd.Stdout, cmd.Stderr = out, out
	if c.stdout != nil {
		cmd.Stdout = c.stdout
	}
	runtime.LockOSThread() // Pdeathsig follows the thread, which another goroutine could otherwise end.
	defer runtime.UnlockOSThread()
	if err := cmd.Start(); err != nil {
		return cmp.Or(context.Cause(ctx), fmt.Errorf("failed to start restic, which must be a plain binary: %w", err))
	}
	priority.Demote(cmd.Process.Pid)
	if c.started != nil {
		c.started(cmd.Process.Pid)
	}
	err := cmd.Wait()
	s.cpuTime += cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	out.endLine()
	// restic exits with 0 after some refused requests.
	if cause := cmp.Or(context.Cause(ctx), s.relay.failure()); cause != nil || err == nil {
		return cause
	}
	code := cmd.ProcessState.ExitCode()
	switch {
	case code == exitIncomplete && c.args[0] == "backup":
		return errIncomplete
	case code <= 0:
		return fmt.Errorf("restic was interrupted: %w", err)
	}
	return s.explain(cmp.Or(out.cause, out.fatal, out.last, err.Error()))
}

// changedPack matches the ways in which restic reports a wrong checksum. They consist mostly of hashes.
var changedPack = regexp.MustCompile(
	`^(?:Pack ID does not match, want|pack) ([0-9a-f]{8})[0-9a-f]*(?:, got | contains .*unexpected pack id)`)

// explain turns a line of restic's output into an error.
func (s *session) explain(line string) error {
	text := strings.ReplaceAll(strings.TrimPrefix(line, "Fatal: "), s.relay.token, "***")
	text = brief.Text(model.SanitizeText(text), maxMessage)
	pack := changedPack.FindStringSubmatch(line)
	switch {
	case showsFullDisk(line):
		return errors.New("the disk is full: no space left on device")
	case pack != nil:
		return fmt.Errorf("%w: the content of pack %s has changed", ErrDamaged, pack[1])
	case showsDamage(line):
		return fmt.Errorf("%w: %s", ErrDamaged, text)
	case strings.Contains(line, "unsupported repository version"):
		return fmt.Errorf("restic is too old for this repository. %s", wording.OldResticAdvice)
	}
	return errors.New("restic failed: " + text)
}

func showsFullDisk(line string) bool { return strings.Contains(line, syscall.ENOSPC.Error()) }

// showsDamage looks at restic's message, because its exit code is the same for all failures.
func showsDamage(line string) bool {
	signs := []string{
		"repository contains errors",
		"ciphertext verification failed",
		"invalid data returned",
		"does not match",
		"LoadIndex returned errors",
		"not found in repo",
		"not found in index",
		"wrong password or no key found",
	}
	return slices.ContainsFunc(signs, func(words string) bool { return strings.Contains(line, words) })
}

// output splits the program's output into lines, and keeps those that can explain a failure.
type output struct {
	each               func(string)
	partial            []byte
	cause, fatal, last string
}

func (o *output) Write(p []byte) (int, error) {
	for part := range bytes.Lines(p) {
		o.partial = append(o.partial, part[:min(len(part), maxLine-len(o.partial))]...)
		if part[len(part)-1] == '\n' {
			o.endLine()
		}
	}
	return len(p), nil
}

func (o *output) endLine() {
	line := strings.TrimSpace(string(o.partial))
	o.partial = o.partial[:0]
	if o.each != nil {
		o.each(line)
	}
	var structured struct{ Message string }
	if json.Unmarshal([]byte(line), &structured) == nil {
		line, _, _ = strings.Cut(structured.Message, "\n")
	}
	switch {
	case showsFullDisk(line), showsDamage(line):
		o.cause = cmp.Or(o.cause, line)
	case strings.HasPrefix(line, "Fatal: "), strings.HasPrefix(line, "unable to create lock"):
		o.fatal = cmp.Or(o.fatal, line)
	case strings.Contains(line, " "): // not a line of a stack trace
		o.last = line
	}
}
