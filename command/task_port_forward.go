package command

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"

	"cube/api"
	"cube/api/attach"
	"cube/command/cli"
)

func newTaskPortForward(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	var bind string
	instance := -1
	return &cli.Command{
		Meta: m, Name: "task port-forward", Args: "<name> [[<local port>:]<port>]", Min: 1, Max: 2,
		Predict: cli.PredictJobs, JobArg: true, Scope: cli.OneTask,
		Synopsis: "Forward a local port to a task",
		Description: `
Forwards TCP connections from this machine to a running instance, until you press Ctrl-C. The traffic goes through a
server, so this works wherever you are logged in.

The port is a label, or the number that the program listens on. You can omit it if the task has only one. The local
port defaults to the same number, or to a free one. If the instance is replaced, new connections go to its successor.

You need the same permission as for 'cube task exec'. The audit log records each connection.`,
		Example: `
$ cube task port-forward shop/db
$ cube task port-forward web 9000:8080`,
		Flags: func(f *flag.FlagSet) {
			read.DeclareData(f)
			f.Var((*cli.SlotFlag)(&instance), "instance", "Connect to the instance with this `number`.")
			f.StringVar(&bind, "bind", "127.0.0.1", "Listen on this `address`. It has no authentication.")
		},
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			if err := read.Check(); err != nil {
				return err
			}
			cluster, err := s.Cluster()
			if err != nil {
				return err
			}
			f := &portForwarder{s: s, cluster: cluster, name: args[0], slot: instance}
			listener, err := f.listen(ctx, cmp.Or(bind, "127.0.0.1"), strings.Join(args[1:], ""))
			if err != nil {
				return cli.Failed(err, "forwarding a port to %q", args[0])
			}
			defer listener.Close()
			printed, err := read.Emit(s, struct{ Address, Instance string }{listener.Addr().String(), f.target.Name})
			if err != nil {
				return err
			}
			if !printed {
				fmt.Fprintf(s.Stdout, "Forwarding %s to port %d of %s. To stop, press Ctrl-C\n", listener.Addr(),
					f.number, cli.Printable(f.target.Name))
			}
			return f.serve(ctx, listener)
		},
	}
}

// portForwarder opens an exec session for each local connection.
type portForwarder struct {
	s       *cli.Session
	cluster api.Cluster
	name    string
	slot    int
	port    string // a label, a number or ""

	mu     sync.Mutex // guards the fields below and the session's output
	target *api.Allocation
	number uint16
}

func (f *portForwarder) listen(ctx context.Context, bind, ports string) (net.Listener, error) {
	local, remote, both := strings.Cut(ports, ":")
	if !both {
		local, remote = "", ports
	}
	if _, err := strconv.ParseUint(cmp.Or(local, "0"), 10, 16); err != nil {
		return nil, fmt.Errorf("invalid local port %.40q: use a number, as in 9000:8080", local)
	}
	f.port = remote
	if err := f.choose(ctx); err != nil {
		return nil, err
	}
	probe, err := f.open(ctx) // A missing permission should show now.
	if err != nil {
		return nil, err
	}
	probe.Close()
	localPort := cmp.Or(local, strconv.Itoa(int(f.number)))
	listener, err := net.Listen("tcp", net.JoinHostPort(bind, localPort))
	if err != nil && local == "" {
		return net.Listen("tcp", net.JoinHostPort(bind, "0"))
	}
	return listener, err
}

// choose selects the instance for the next connections.
func (f *portForwarder) choose(ctx context.Context) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	a, err := instanceFor(ctx, f.s, f.cluster, f.name, f.slot, "")
	if err != nil {
		return err
	}
	number, err := portNumber(a.Ports, f.port)
	if err == nil {
		f.target, f.number = a, number
	}
	return err
}

func portNumber(ports []api.PortBinding, port string) (uint16, error) {
	if n, err := strconv.ParseUint(port, 10, 16); err == nil && n > 0 {
		return uint16(n), nil
	}
	var labels []string
	useOnlyPort := port == "" && len(ports) == 1
	for _, p := range ports {
		if p.Label == port || useOnlyPort {
			return uint16(cmp.Or(p.To, p.Host)), nil
		}
		labels = append(labels, p.Label)
	}
	if len(labels) == 0 {
		return 0, errors.New("the task has no port block. Specify the number of the port that the program listens on")
	}
	return 0, fmt.Errorf("specify a port number, or one of the task's ports: %s", strings.Join(labels, ", "))
}

func (f *portForwarder) open(ctx context.Context) (io.ReadWriteCloser, error) {
	f.mu.Lock()
	id, number := f.target.ID, f.number
	f.mu.Unlock()
	return f.cluster.Exec(ctx, id, api.ExecRequest{Port: number})
}

func (f *portForwarder) serve(ctx context.Context, listener net.Listener) error {
	var connections sync.WaitGroup
	defer connections.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { listener.Close() })
	for {
		conn, err := listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return nil
		}
		if err != nil {
			return cli.Failed(err, "accepting a connection")
		}
		connections.Go(func() {
			defer conn.Close()
			stop := context.AfterFunc(ctx, func() { conn.Close() })
			defer stop()
			if err := f.forward(ctx, conn); err != nil && ctx.Err() == nil {
				f.mu.Lock()
				defer f.mu.Unlock()
				fmt.Fprintf(f.s.Stderr, "Connection failed: %s\n", cli.Printable(err.Error()))
			}
		})
	}
}

func (f *portForwarder) forward(ctx context.Context, conn net.Conn) error {
	stream, err := f.open(ctx)
	if err != nil { // The instance may have been replaced.
		err = f.choose(ctx)
		if err == nil {
			stream, err = f.open(ctx)
		}
	}
	if err == nil {
		_, err = (&attach.Client{Stdin: conn, Stdout: conn, Stderr: io.Discard}).Run(ctx, stream)
	}
	return err
}
