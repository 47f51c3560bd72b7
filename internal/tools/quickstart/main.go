// Command quickstart shows Cube working: it starts 'cube agent -dev', runs an example task, sends it a request, and
// stops everything again. The task runs in Docker if this user can reach an engine, and with raw_exec otherwise.
//
// It is a Go program because a machine that builds Cube has Go, but may have neither bash nor curl.
package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"cube/internal/test/hello/helloimage"
)

// patience is far more than any step needs on a busy machine.
const patience = 2 * time.Minute

const taskFile = `task "web" {
  count = 2
  %s
  route "web.localhost" {}
}
`

const nextSteps = `
It works, and everything has been stopped again.

To keep a cluster running, start each agent in a terminal of its own:

    export PATH="%s:$PATH"
    cube agent -server
    cube agent -client -edge -join localhost

Then run a task with 'cube task init' and 'cube task run web.hcl'.%s
Next: website/docs/getting-started.md. To start agents at boot: website/docs/install.md.
`

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "Usage: quickstart CUBE-BINARY")
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // clean up even if nobody reads the output any more
	if err := run(ctx, os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, "Error:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, binary string) error {
	binary, err := filepath.Abs(binary)
	if err != nil {
		return err
	}
	// The directory is next to the binary because /tmp may not allow running programs.
	dir, err := os.MkdirTemp(filepath.Dir(binary), "quickstart-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	hello, err := helloimage.Binary(ctx, dir)
	if err != nil {
		return err
	}
	program, note := fmt.Sprintf("image = %q\n  port \"http\" { to = 8080 }", helloimage.Tag), ""
	if err := helloimage.Import(ctx, os.Getenv("DOCKER_HOST"), helloimage.Tag, hello); err != nil {
		if errno, ok := errors.AsType[syscall.Errno](err); ok {
			err = fmt.Errorf("its socket: %w", errno)
		}
		fmt.Printf("Docker is not available (%v), so the example runs as a plain process.\n", err)
		program = fmt.Sprintf("driver  = \"raw_exec\"\n  command = %q\n  port \"http\" {}", hello)
		note = "\nThat task runs in a container, so install Docker first and give your user access to it."
	}
	d := &demo{binary: binary, dir: dir}
	if err := d.show(ctx, fmt.Sprintf(taskFile, program)); err != nil {
		return err
	}
	fmt.Printf(nextSteps, filepath.Dir(binary), note)
	return nil
}

// demo runs commands against an agent of its own.
type demo struct {
	binary, dir string
	address     string // of the agent's HTTP API
}

func (d *demo) show(ctx context.Context, task string) error {
	stop, err := d.startAgent(ctx)
	if err != nil {
		return err
	}
	defer stop()
	fmt.Printf("\n$ cat web.hcl\n%s", task)
	if err := os.WriteFile(filepath.Join(d.dir, "web.hcl"), []byte(task), 0o644); err != nil {
		return err
	}
	out, err := d.cube(ctx, "task", "run", "web.hcl")
	if err != nil {
		return err
	}
	if err := get(ctx, field(out, "URL")); err != nil {
		return err
	}
	_, err = d.cube(ctx, "node", "status")
	return err
}

// startAgent returns when the agent's node is ready. Stopping a -dev agent also stops its tasks and deletes its data.
func (d *demo) startAgent(ctx context.Context) (stop func(), err error) {
	fmt.Println("\n$ cube agent -dev &")
	log, err := os.Create(filepath.Join(d.dir, "agent.log"))
	if err != nil {
		return nil, err
	}
	defer log.Close()
	agent := d.command(context.WithoutCancel(ctx), "agent", "-dev")
	agent.Stdout, agent.Stderr = log, log
	// A second interrupt would cut the agent's cleanup short, so keep the terminal's Ctrl-C away from it. If this
	// process is killed, the kernel stops the agent.
	agent.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGINT}
	if err := agent.Start(); err != nil {
		return nil, err
	}
	running, exited := context.WithCancel(context.Background())
	go func() {
		_ = agent.Wait() // the log says why
		exited()
	}()
	stop = func() {
		_ = agent.Process.Signal(os.Interrupt) // it may have exited
		<-running.Done()
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for tick := time.Tick(50 * time.Millisecond); ; <-tick {
		failed := running.Err() != nil || ctx.Err() != nil
		text, _ := os.ReadFile(log.Name()) // the loop ends in any case
		if failed {
			stop()
			return nil, fmt.Errorf("the agent did not become ready. It printed:\n%s", bytes.TrimSpace(text))
		}
		d.address = field(string(text), "HTTP API")
		if d.address == "" {
			continue
		}
		if nodes, _ := d.command(ctx, "node", "status").Output(); bytes.Contains(nodes, []byte(" ready ")) {
			return stop, nil
		}
	}
}

func (d *demo) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, d.binary, args...)
	cmd.Dir = d.dir
	for _, variable := range os.Environ() {
		if !strings.HasPrefix(variable, "CUBE_") { // these belong to another cluster
			cmd.Env = append(cmd.Env, variable)
		}
	}
	cmd.Env = append(cmd.Env, "CUBE_ADDR="+d.address)
	return cmd
}

// cube shows a command and its output, and also returns the output.
func (d *demo) cube(ctx context.Context, args ...string) (string, error) {
	fmt.Println("\n$ cube", strings.Join(args, " "))
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	var out strings.Builder
	cmd := d.command(ctx, args...)
	cmd.Stdout, cmd.Stderr = io.MultiWriter(os.Stdout, &out), os.Stderr
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("cube %s failed: %w", strings.Join(args, " "), err)
	}
	return out.String(), nil
}

// field returns the first word after "name:" at the start of a line, or "".
func field(text, name string) string {
	if match := regexp.MustCompile(`(?m)^ *` + name + `: +(\S+)\s`).FindStringSubmatch(text); match != nil {
		return match[1]
	}
	return ""
}

// get shows the task's answer. Browsers and curl resolve *.localhost themselves, but Go leaves that to the system.
func get(ctx context.Context, address string) error {
	fmt.Println("\n$ curl", address)
	target, err := url.Parse(address)
	if err != nil || address == "" {
		return errors.New("cube task run printed no URL")
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://127.0.0.1:"+target.Port(), nil)
	if err != nil {
		return err
	}
	request.Host = target.Host
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	greeting, _, _ := strings.Cut(string(body), "\n") // the rest lists the task's environment
	fmt.Println(greeting)
	if !strings.HasPrefix(greeting, "hello from web") {
		return fmt.Errorf("the answer (%s) is not from the task", response.Status)
	}
	return nil
}
