package lease

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sys/unix"

	"cube/api"
	"cube/internal/lib/hang"
	"cube/internal/lib/signal"
	"cube/internal/protocol/identity"
)

const (
	// Flag makes the hidden supervise command run a Keeper.
	Flag = "-keep-leases"

	socketFile = "control.sock"
	// exchangeTimeout is when an idle process counts as hung. It leaves time to replace it within a term.
	exchangeTimeout = 4 * time.Second
)

// Dir returns the Keeper's directory within that of the client.
func Dir(clientDir string) string { return filepath.Join(clientDir, "lease") }

// Process implements Host with a process that outlives the agent. Each exchange is a connection to its socket.
type Process struct {
	ClientDir  string
	Executable string
	Version    func() string // changes when the process should be replaced
}

// startOrder is the standard input of the process.
type startOrder struct {
	ClientDir, Version string
	Before             Status
}

// Start implements Host.
func (p Process) Start(before Status) error {
	if err := os.MkdirAll(Dir(p.ClientDir), 0o700); err != nil {
		return err
	}
	order, _ := json.Marshal(startOrder{p.ClientDir, p.Version(), before}) // can't fail
	cmd := exec.Cmd{Path: p.Executable, Args: []string{os.Args[0], "supervise", Flag}, Env: []string{}, Dir: "/",
		Stdin: strings.NewReader(string(order)), SysProcAttr: &syscall.SysProcAttr{Setsid: true}}
	output, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	old := p.pid()
	if err := cmd.Start(); err != nil {
		return err
	}
	// The process closes its output once it enforces the leases. Until then, the old one does.
	failure, err := io.ReadAll(hang.Conn{Stream: output.(*os.File), PID: cmd.Process.Pid, Limit: exchangeTimeout})
	go func() { _ = cmd.Wait() }() // This goroutine runs until the process exits, so it may outlive the agent's work.
	if err != nil || len(failure) > 0 {
		_ = cmd.Process.Kill() // It has usually exited already.
		return fmt.Errorf("failed to start the lease process: %s", cmp.Or(string(failure), fmt.Sprint(err)))
	}
	kill(old)
	return nil
}

// Stop implements Host.
func (p Process) Stop() { kill(p.pid()) }

func kill(pid int) {
	if pid > 0 {
		_ = syscall.Kill(pid, syscall.SIGKILL) // It may have exited.
	}
}

// pid returns 0 if no process runs.
func (p Process) pid() int {
	conn, err := p.dial()
	if err != nil {
		return 0
	}
	defer conn.Close()
	return hang.Peer(conn, exchangeTimeout).PID
}

// IsCurrent implements Host.
func (p Process) IsCurrent(s Status) bool { return s.Version == p.Version() }

// Exchange implements Host.
func (p Process) Exchange(news News) (s Status, err error) {
	conn, err := p.dial()
	if err != nil {
		return s, err
	}
	defer conn.Close()
	watched := hang.Peer(conn, exchangeTimeout)
	if err := json.NewEncoder(watched).Encode(news); err != nil {
		return s, err
	}
	err = json.NewDecoder(watched).Decode(&s)
	return s, err
}

func (p Process) dial() (*net.UnixConn, error) {
	dir, err := os.Open(Dir(p.ClientDir))
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	return net.DialUnix("unix", nil, socketIn(dir))
}

// socketIn returns a short address, because the full path may be too long for one.
func socketIn(dir *os.File) *net.UnixAddr {
	return &net.UnixAddr{Name: fmt.Sprintf("/proc/self/fd/%d/%s", dir.Fd(), socketFile)}
}

// Serve is the main function of the process. It only returns if it can't start.
func Serve() (exitCode int) {
	var order startOrder
	err := json.NewDecoder(os.Stdin).Decode(&order)
	if err == nil {
		err = order.serve()
	}
	fmt.Print(err)
	return 1
}

func (o *startOrder) serve() error {
	credentials, err := identity.Load(o.ClientDir, api.RoleClient)
	if err != nil {
		return err
	}
	root, err := filepath.EvalSymlinks(filepath.Join(o.ClientDir, "volumes"))
	if errors.Is(err, os.ErrNotExist) { // The first volume creates it.
		root, err = filepath.EvalSymlinks(o.ClientDir)
		root = filepath.Join(root, "volumes")
	}
	if err != nil {
		return err
	}
	listener, err := o.listen()
	if err != nil {
		return err
	}
	// The kernel must not kill this process for lack of memory. Without the right to say so, it is small enough.
	_ = os.WriteFile("/proc/self/oom_score_adj", []byte("-1000"), 0)
	k := NewKeeper(KeeperConfig{Dir: Dir(o.ClientDir), Credentials: credentials, Uptime: uptime,
		Writers: &containers{root: root, places: map[string][]place{}}, Log: hclog.NewNullLogger(),
		Dial: func(ctx context.Context, address string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", address)
		}}, o.Before)
	os.Stdout.Close()
	go k.Run(context.Background()) // It ends with the process.
	for {
		conn, err := listener.Accept()
		if err != nil {
			signal.Pause(context.Background(), tick)
			continue
		}
		o.answer(conn, k)
	}
}

func (o *startOrder) listen() (net.Listener, error) {
	dir, err := os.Open(Dir(o.ClientDir))
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	_ = os.Remove(socketIn(dir).Name) // There may be none.
	return net.ListenUnix("unix", socketIn(dir))
}

func (o *startOrder) answer(conn net.Conn, k *Keeper) {
	defer conn.Close()
	var news News
	if conn.SetDeadline(time.Now().Add(exchangeTimeout)) != nil || json.NewDecoder(conn).Decode(&news) != nil {
		return
	}
	s := k.Exchange(news)
	s.Version = o.Version
	_ = json.NewEncoder(conn).Encode(s) // The agent asks again.
}

func uptime() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_BOOTTIME, &t) // Every kernel that runs Go has this clock.
	return time.Duration(t.Nano())
}
