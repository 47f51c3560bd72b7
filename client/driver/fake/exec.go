package fake

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"cube/api"
	"cube/api/brief"
	"cube/client/driver"
)

// Exec interprets a command in memory. It supports the following commands, which can be chained with ";":
//
//	echo WORD...   writes the words to stdout
//	warn WORD...   writes the words to stderr
//	env            writes the request's environment to stdout
//	cat            copies stdin to stdout
//	size           writes the terminal size at startup and on each resize, until stdin is closed
//	sleep TIME     waits for a duration such as 1m
//	exit CODE      exits with the given code
func (d *Driver) Exec(ctx context.Context, h driver.Handle, r *driver.ExecRequest) (int, error) {
	defer func() {
		if r.Stdin != nil {
			r.Stdin.Close()
		}
	}()
	if err := d.injectFaults(ctx, "exec", h.Key); err != nil {
		return -1, err
	}
	d.engine.mu.Lock()
	i := d.find(h)
	if i == nil || i.exit != nil {
		d.engine.mu.Unlock()
		return -1, api.Errorf(api.CodeConflict, "instance %s is not running", h.Data)
	}
	gone := i.wait()
	d.engine.mu.Unlock()

	p := &program{r: r, ended: make(chan struct{})}
	done := make(chan struct{})
	go func() {
		defer close(done)
		p.code, p.err = p.run()
	}()
	code, err := p.watch(ctx, gone, done)
	if r.Stdin != nil {
		r.Stdin.Close()
	}
	close(p.ended)
	<-done
	if err != nil || code >= 0 {
		return code, err
	}
	if p.err != nil && ctx.Err() != nil { // Callers close the output when they cancel, which may end the command first.
		return -1, ctx.Err()
	}
	return p.code, p.err
}

// program is a running command.
type program struct {
	r     *driver.ExecRequest
	ended chan struct{} // closed to terminate the command

	code int // code and err hold the results of the run method
	err  error
}

// watch waits for the command and returns -1 if it exits on its own. If the command is signaled or its instance stops,
// watch returns the corresponding exit code.
func (p *program) watch(ctx context.Context, gone, done <-chan struct{}) (code int, err error) {
	for {
		select {
		case <-done:
			return -1, nil
		case <-ctx.Done():
			return -1, ctx.Err()
		case <-gone:
			return killed().Code, nil
		case s, ok := <-p.r.Signals:
			if !ok {
				p.r.Signals = nil
				continue
			}
			return 128 + int(s), nil
		}
	}
}

// run runs the commands in order and stops at the first exit or error.
func (p *program) run() (int, error) {
	for words := p.r.Command; len(words) > 0; {
		one, rest := words, []string(nil)
		if i := slices.Index(words, ";"); i >= 0 {
			one, rest = words[:i], words[i+1:]
		}
		if len(one) > 0 {
			code, over, err := p.runCommand(one[0], one[1:])
			if err != nil || over {
				return code, err
			}
		}
		words = rest
	}
	return 0, nil
}

func (p *program) runCommand(name string, args []string) (code int, over bool, err error) {
	switch name {
	case "echo":
		err = p.write(p.r.Stdout, strings.Join(args, " "))
	case "warn":
		to := p.r.Stderr
		if p.r.TTY {
			to = p.r.Stdout
		}
		err = p.write(to, strings.Join(args, " "))
	case "env":
		for _, k := range slices.Sorted(maps.Keys(p.r.Env)) {
			err = p.write(p.r.Stdout, k+"="+p.r.Env[k])
		}
	case "cat":
		err = p.cat()
	case "size":
		err = p.size()
	case "sleep":
		err = p.sleep(args)
	case "exit":
		code, err = strconv.Atoi(strings.Join(args, " "))
		over = true
	default:
		return driver.ExecNotFound, true, api.Errorf(api.CodeInvalid, "command %s not found", name)
	}
	if err != nil {
		code = -1
	}
	return code, over, err
}

func (p *program) write(to io.Writer, line string) error {
	if to == nil {
		return nil
	}
	if p.r.TTY {
		line += "\r"
	}
	_, err := fmt.Fprintln(to, line)
	return err
}

func (p *program) cat() error {
	if p.r.Stdin == nil {
		return nil
	}
	to := p.r.Stdout
	if to == nil {
		to = io.Discard
	}
	_, err := io.Copy(to, p.r.Stdin)
	return err
}

// size prints the terminal size at startup and on each resize until stdin is closed.
func (p *program) size() error {
	input := make(chan struct{})
	if p.r.Stdin == nil {
		close(input)
	} else {
		go func() {
			defer close(input)
			_, _ = io.Copy(io.Discard, p.r.Stdin) // treat errors as EOF
		}()
		defer func() { p.r.Stdin.Close(); <-input }()
	}
	size := p.r.Size
	changes := p.r.Resize
	for {
		if err := p.write(p.r.Stdout, fmt.Sprintf("%dx%d", size.Rows, size.Columns)); err != nil {
			return err
		}
		var ok bool
		select {
		case size, ok = <-changes:
			if !ok {
				changes = nil
			}
		case <-input:
			return nil
		case <-p.ended:
			return nil
		}
	}
}

func (p *program) sleep(args []string) error {
	d, err := brief.ParseDuration(strings.Join(args, " "))
	if err != nil {
		return err
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-p.ended:
	}
	return nil
}
