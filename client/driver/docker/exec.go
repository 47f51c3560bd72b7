package docker

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/events"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/pkg/stdcopy"

	"cube/api"
	"cube/client/driver"
	"cube/internal/lib/signal"
)

const (
	// execKillTimeout is how long to wait for a command to exit after SIGKILL.
	execKillTimeout = 5 * time.Second
	// detachKeys is a key sequence that is unlikely to be typed by accident. It overrides Docker's default, Ctrl-P
	// Ctrl-Q, which would keep shells from receiving Ctrl-P.
	detachKeys = "ctrl-@,ctrl-^,ctrl-@,ctrl-_"
)

// Exec runs a command in the container; see driver.Driver.
//
// The engine has no API for signaling or stopping an exec process, so Exec signals the process directly. This requires
// a local engine and permission to signal its processes. Otherwise, signals are dropped, and the error returned when
// ctx is done warns that the command may still be running.
func (d *Driver) Exec(ctx context.Context, h driver.Handle, r *driver.ExecRequest) (int, error) {
	if r.Stdin != nil {
		defer r.Stdin.Close()
	}
	if err := d.negotiate(ctx); err != nil {
		return -1, err
	}
	ctx = patiently(ctx)
	launched := func() {}
	if r.Launching != nil {
		launched = r.Launching()
	}
	endLaunch, err := d.execs.begin(ctx, h.Data)
	if err != nil {
		return -1, err
	}
	defer endLaunch()
	id, err := d.createExec(ctx, h, r)
	if err != nil {
		return -1, d.execError(ctx, h, err)
	}
	conn, out, err := d.startExec(ctx, id, r)
	if err != nil {
		return -1, d.execError(ctx, h, err)
	}
	x := &execution{d: d, id: id, container: h.Data, r: r, conn: conn, out: out}
	polling, cancel := context.WithCancel(ctx)
	var poller sync.WaitGroup
	defer poller.Wait()
	defer cancel()
	poller.Go(func() {
		// If awaitLaunch gives up, runc may still be launching. The launch then only ends when Exec returns.
		if x.awaitLaunch(polling) {
			endLaunch()
		}
		launched()
	})
	return x.run(ctx)
}

// launchPoll is long enough for most commands of health checks to end without a single poll.
const launchPoll = 250 * time.Millisecond

// awaitLaunch waits until the command has a process, for which the engine sends no event. It returns false if it
// has to give up first.
func (x *execution) awaitLaunch(ctx context.Context) bool {
	for signal.Pause(ctx, launchPoll) {
		if i, err := x.inspect(ctx); err != nil || i.Pid > 0 {
			return err == nil
		}
	}
	return false
}

func (d *Driver) createExec(ctx context.Context, h driver.Handle, r *driver.ExecRequest) (string, error) {
	var env []string
	for _, k := range slices.Sorted(maps.Keys(r.Env)) {
		env = append(env, k+"="+r.Env[k])
	}
	o := container.ExecOptions{
		Cmd: r.Command, Env: env, WorkingDir: r.WorkDir, User: r.User, Tty: r.TTY, DetachKeys: detachKeys,
		AttachStdin: r.Stdin != nil, AttachStdout: true, AttachStderr: true,
	}
	callCtx, cancel := d.withTimeout(ctx)
	defer cancel()
	created, err := d.engine().ContainerExecCreate(callCtx, h.Data, o)
	return created.ID, err
}

// execError explains why a command could not be run.
func (d *Driver) execError(ctx context.Context, h driver.Handle, err error) error {
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case isNotFound(err), errdefs.IsConflict(err):
		return d.notRunning(h)
	}
	return fmt.Errorf("failed to run command in container %.12s: %s", h.Data, d.errorText(err))
}

// startExec starts the command and hijacks the connection for its input and output. We avoid the SDK's
// ContainerExecAttach (v28.5) because it ignores the context while waiting for a response and discards the engine's
// error message.
func (d *Driver) startExec(ctx context.Context, id string, r *driver.ExecRequest) (net.Conn, *bufio.Reader, error) {
	callCtx, cancel := d.withTimeout(ctx)
	defer cancel()
	conn, err := d.engine().Dialer()(callCtx)
	if err != nil {
		return nil, nil, err
	}
	stop := context.AfterFunc(callCtx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	out, err := upgrade(conn, fmt.Sprintf("/v%s/exec/%s/start", d.engine().ClientVersion(), id),
		container.ExecStartOptions{Tty: r.TTY})
	if !stop() && err == nil {
		err = context.Cause(callCtx)
	}
	if err != nil {
		conn.Close()
		return nil, nil, err
	}
	return conn, out, nil
}

func upgrade(conn net.Conn, path string, options container.ExecStartOptions) (*bufio.Reader, error) {
	body, err := json.Marshal(options)
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequest(http.MethodPost, "http://docker"+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header = http.Header{"Content-Type": {"application/json"}, "Connection": {"Upgrade"}, "Upgrade": {"tcp"}}
	if err := req.Write(conn); err != nil {
		return nil, err
	}
	in := bufio.NewReader(conn)
	resp, err := http.ReadResponse(in, req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode == http.StatusSwitchingProtocols {
		return in, nil
	}
	defer resp.Body.Close()
	var apiErr struct{ Message string }
	text, err := io.ReadAll(io.LimitReader(resp.Body, 64<<10))
	if err != nil || json.Unmarshal(text, &apiErr) != nil {
		apiErr.Message = resp.Status
	}
	err = errors.New(apiErr.Message)
	switch resp.StatusCode {
	case http.StatusNotFound:
		err = errdefs.ErrNotFound.WithMessage(apiErr.Message)
	case http.StatusConflict:
		err = errdefs.ErrConflict.WithMessage(apiErr.Message)
	}
	return nil, err
}

// execution represents a command running in a container.
type execution struct {
	d         *Driver
	id        string
	container string
	r         *driver.ExecRequest
	conn      net.Conn
	out       *bufio.Reader
	stdout    errorFilter
}

// run copies input and output until the command exits, then returns its exit code.
func (x *execution) run(ctx context.Context) (int, error) {
	var input sync.WaitGroup
	if x.r.Stdin != nil {
		input.Go(x.copyInput)
	}
	output := make(chan error, 1)
	go func() { output <- x.copyOutput() }()
	x.resize(ctx, x.r.Size)

	var copyErr, killErr error
	signals, sizes := x.r.Signals, x.r.Resize
	for running := true; running; {
		select {
		case copyErr = <-output:
			running = false
		case <-ctx.Done():
			killErr = x.kill(output)
			running = false
		case n, ok := <-signals:
			if !ok {
				signals = nil
				continue
			}
			if err := x.signal(n); err != nil {
				x.d.log.Warn("failed to signal exec process",
					"container", x.container, "error", err)
			}
		case size, ok := <-sizes:
			if !ok {
				sizes = nil
				continue
			}
			x.resize(ctx, size)
		}
	}
	x.conn.Close()
	if x.r.Stdin != nil {
		x.r.Stdin.Close()
	}
	input.Wait()
	switch {
	case ctx.Err() != nil:
		return -1, errors.Join(ctx.Err(), killErr)
	case copyErr != nil:
		killErr = x.signal(syscall.SIGKILL)
		return -1, errors.Join(fmt.Errorf("failed to copy command output: %w", copyErr), killErr)
	}
	return x.code(ctx)
}

// copyInput forwards input to the command. Errors are ignored because the command is not required to read all of its
// input.
func (x *execution) copyInput() {
	_, _ = io.Copy(x.conn, x.r.Stdin)
	if x.r.TTY {
		_, _ = x.conn.Write([]byte{driver.EndOfInput})
		return
	}
	if half, ok := x.conn.(interface{ CloseWrite() error }); ok {
		_ = half.CloseWrite()
	}
}

// running reports whether the command or console surely runs. The engine may not answer while it handles the exit.
func (x *execution) running() bool {
	ctx, cancel := context.WithTimeout(context.Background(), 2*exitPoll)
	defer cancel()
	if x.id == "" {
		c, err := x.d.engine().ContainerInspect(ctx, x.container)
		return err == nil && c.State != nil && c.State.Running
	}
	i, err := x.inspect(ctx)
	return err == nil && i.Running
}

func (x *execution) copyOutput() error {
	out := &execOutput{conn: x.conn, from: x.out, running: x.running}
	x.stdout.to = out.writer(x.r.Stdout)
	if x.r.TTY {
		_, err := io.Copy(&x.stdout, out)
		return err
	}
	_, err := stdcopy.StdCopy(&x.stdout, out.writer(x.r.Stderr), out)
	return err
}

// resize sets the terminal size. The API call blocks until the command has started and fails if it has already exited.
func (x *execution) resize(ctx context.Context, size api.WindowSize) {
	if !x.r.TTY || size == (api.WindowSize{}) {
		return
	}
	ctx, cancel := x.d.withTimeout(ctx)
	defer cancel()
	err := x.d.engine().ContainerExecResize(ctx, x.id,
		container.ResizeOptions{Height: uint(size.Rows), Width: uint(size.Columns)})
	if err != nil {
		x.d.log.Debug("failed to resize exec terminal", "container", x.container, "error", err)
	}
}

// kill kills the command and waits up to execKillTimeout for its output to close. It returns an error if the command
// may still be running.
func (x *execution) kill(output <-chan error) error {
	killErr := x.signal(syscall.SIGKILL)
	if killErr == nil {
		t := time.NewTimer(execKillTimeout)
		defer t.Stop()
		select {
		case <-output:
			return nil
		case <-t.C:
		}
	}
	x.conn.Close()
	<-output
	return killErr
}

// code returns the command's exit code. It must not be called until the output stream has closed.
func (x *execution) code(ctx context.Context) (int, error) {
	i, err := x.inspect(ctx)
	if err == nil && i.Running {
		i, err = x.awaitEnd(ctx) // the command has closed its output but is still running
	}
	if err != nil {
		if ctx.Err() != nil {
			return -1, errors.Join(ctx.Err(), x.signal(syscall.SIGKILL))
		}
		return -1, fmt.Errorf("failed to get exit code for command in container %.12s: %s",
			x.container, x.d.errorText(err))
	}
	if text := x.stdout.text(); text != "" {
		if i.Pid == 0 && i.ExitCode >= driver.ExecNotRunnable {
			return x.notStarted(text)
		}
		if err := x.stdout.release(); err != nil {
			return -1, fmt.Errorf("failed to copy command output: %w", err)
		}
	}
	return i.ExitCode, nil
}

// notStarted converts the engine's message into an exit code and error for a command that failed to start.
func (x *execution) notStarted(text string) (int, error) {
	code := driver.ExecNotRunnable
	for _, s := range []string{"executable file not found", "no such file or directory"} {
		if strings.Contains(text, s) {
			code = driver.ExecNotFound
		}
	}
	name := ""
	if len(x.r.Command) > 0 {
		name = x.r.Command[0]
	}
	return code, api.Errorf(api.CodeInvalid, "failed to run %s: %s", name, errorText(errors.New(text)))
}

func (x *execution) inspect(ctx context.Context) (container.ExecInspect, error) {
	ctx, cancel := x.d.withTimeout(ctx)
	defer cancel()
	return x.d.engine().ContainerExecInspect(ctx, x.id)
}

// awaitEnd waits until the engine reports that the command has exited.
func (x *execution) awaitEnd(ctx context.Context) (container.ExecInspect, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	f := filters.NewArgs(filters.Arg("container", x.container), filters.Arg("event", "exec_die"),
		filters.Arg("event", "die"))
	messages, errs := x.d.engine().Events(ctx, events.ListOptions{Filters: f})
	for {
		// Inspect the command after subscribing, so that its exit cannot be missed.
		i, err := x.inspect(ctx)
		if err != nil || !i.Running {
			return i, err
		}
		select {
		case <-messages:
		case err := <-errs:
			return i, err
		}
	}
}

// execErrorPrefix is the prefix of the message that the engine sends when a command fails to start. The message arrives
// on the command's output stream.
const execErrorPrefix = "OCI runtime exec failed"

// maxExecError is the maximum number of bytes to buffer while checking for an error message.
const maxExecError = 8 << 10

// errorFilter forwards a command's output. Docker reports startup failures on the same stream, so errorFilter holds
// back any text that might be such an error.
type errorFilter struct {
	to   io.Writer
	held []byte
	open bool // the output is known not to be an error message
}

func (r *errorFilter) Write(p []byte) (int, error) {
	if r.open {
		return r.to.Write(p)
	}
	r.held = append(r.held, p...)
	n := min(len(r.held), len(execErrorPrefix))
	if string(r.held[:n]) == execErrorPrefix[:n] && len(r.held) < maxExecError {
		return len(p), nil
	}
	return len(p), r.release()
}

// text returns the buffered text.
func (r *errorFilter) text() string { return strings.TrimSpace(string(r.held)) }

// release flushes the buffered text and stops filtering.
func (r *errorFilter) release() error {
	r.open = true
	_, err := r.to.Write(r.held)
	r.held = nil
	return err
}
