package docker

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"

	"github.com/docker/docker/api/types/container"

	"cube/api"
	"cube/client/driver"
)

// configureConsole prepares a container for driver.Console. It does nothing if console is nil.
func configureConsole(c *container.Config, host *container.HostConfig, console *driver.Console) {
	if console == nil {
		return
	}
	r := console.Request
	c.Tty = r.TTY
	c.OpenStdin = r.Stdin != nil
	c.StdinOnce = c.OpenStdin // The program sees the end of its input, also if the agent dies.
	if r.TTY {
		host.ConsoleSize = [2]uint{uint(r.Size.Rows), uint(r.Size.Columns)}
	}
	// People who may read logs must not see a session, and a dump must not fill the node's disk.
	host.LogConfig = container.LogConfig{Type: "none"}
}

// runAttached is like run, but also connects the container's console, if it has one.
func (d *Driver) runAttached(ctx context.Context, c *driver.Config, r *startResult) error {
	if c.Console == nil {
		return d.run(ctx, c, r)
	}
	request := c.Console.Request
	callCtx, cancel := d.withTimeout(ctx)
	defer cancel()
	stream, err := d.engine().ContainerAttach(callCtx, r.id, container.AttachOptions{Stream: true,
		Stdin: request.Stdin != nil, Stdout: true, Stderr: true, DetachKeys: detachKeys})
	if err != nil {
		return retryableFailure(fmt.Errorf("failed to attach to container: %s", d.errorText(err)))
	}
	if err := d.run(ctx, c, r); err != nil {
		stream.Close()
		return err
	}
	x := &execution{d: d, container: r.id, r: request, conn: stream.Conn, out: stream.Reader}
	x.stdout.open = true
	d.work.Go(func() {
		defer close(c.Console.Drained)
		x.serveConsole(c.Console.Detached)
	})
	return nil
}

// serveConsole copies input and output until the container exits or the user is gone.
func (x *execution) serveConsole(detached <-chan struct{}) {
	var copying sync.WaitGroup
	defer copying.Wait()
	defer x.conn.Close()
	if x.r.Stdin != nil {
		defer x.r.Stdin.Close()
		copying.Go(x.copyInput)
	}
	output := make(chan error, 1)
	copying.Go(func() { output <- x.copyOutput() })
	err := x.resizeConsole(x.r.Size)
	for {
		if err != nil {
			x.d.log.Debug("failed to control console", "container", x.container, "error", err)
		}
		select {
		case err := <-output:
			if errors.Is(err, errCutOff) && x.r.Stderr != nil {
				fmt.Fprintln(x.r.Stderr, "Warning:", err)
			}
			return
		case <-detached:
			return
		case n := <-x.r.Signals:
			err = ignoreEnded(x.d.kill(context.Background(), x.container, strconv.Itoa(int(n))))
		case size := <-x.r.Resize:
			err = x.resizeConsole(size)
		}
	}
}

func (x *execution) resizeConsole(size api.WindowSize) error {
	if !x.r.TTY || size == (api.WindowSize{}) {
		return nil
	}
	ctx, cancel := x.d.withTimeout(context.Background())
	defer cancel()
	return x.d.engine().ContainerResize(ctx, x.container,
		container.ResizeOptions{Height: uint(size.Rows), Width: uint(size.Columns)})
}
