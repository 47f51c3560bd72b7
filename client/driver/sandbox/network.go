package sandbox

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"

	"cube/api"
	"cube/client/driver"
	"cube/client/driver/netns"
)

// Member implements driver.Sandboxer.
func (d *Driver) Member(h driver.Handle) (driver.Member, error) {
	run, err := d.Running(h)
	if err != nil {
		return driver.Member{}, err
	}
	var s settings
	err = json.Unmarshal(run.Sandbox, &s)
	return s.Attachment.Member, err
}

// FollowUplink implements driver.Sandboxer.
func (d *Driver) FollowUplink(h driver.Handle) error {
	run, err := d.Running(h)
	if err != nil {
		return err
	}
	var s settings
	if err := json.Unmarshal(run.Sandbox, &s); err != nil || !s.Attachment.Address.IsValid() {
		return err
	}
	namespace, err := os.Open(fmt.Sprintf("/proc/%d/ns/net", run.Program.PID))
	if err != nil {
		return err
	}
	defer namespace.Close()
	return netns.FollowSandbox(namespace, s.Attachment)
}

// procDir returns the directory in /proc of a running program.
func (d *Driver) procDir(h driver.Handle) (string, error) {
	run, err := d.Running(h)
	if err != nil {
		return "", err
	}
	return fmt.Sprint("/proc/", run.Program.PID), nil
}

// Connections implements driver.Driver.
func (d *Driver) Connections(ctx context.Context, h driver.Handle, ports []api.PortBinding) (int, error) {
	proc, err := d.procDir(h)
	if err != nil {
		return 0, nil // The connections have ended with the program.
	}
	return driver.CountConnections(ctx, proc, func(local netip.AddrPort) bool {
		return !local.Addr().IsLoopback() && slices.ContainsFunc(ports, func(p api.PortBinding) bool {
			return cmp.Or(p.To, p.Host) == int(local.Port())
		})
	})
}

// Listening implements driver.SocketLister.
func (d *Driver) Listening(ctx context.Context, h driver.Handle, _ []api.PortBinding) (driver.Sockets, error) {
	proc, err := d.procDir(h)
	if err != nil {
		return driver.Sockets{}, err
	}
	addresses, err := netns.Listeners(ctx, proc)
	return driver.Sockets{Addresses: addresses}, err
}

// DialPort implements driver.PortDialer. It connects from within the sandbox's network.
func (d *Driver) DialPort(ctx context.Context, h driver.Handle, port uint16) (conn net.Conn, err error) {
	proc, err := d.procDir(h)
	if err != nil {
		return nil, err
	}
	namespace, err := os.Open(proc + "/ns/net")
	if err != nil {
		return nil, err
	}
	defer namespace.Close()
	if _, err := d.Running(h); err != nil { // Otherwise, the process ID may have been another program's.
		return nil, err
	}
	err = netns.Do(namespace, func() (err error) {
		conn, err = driver.DialListener(ctx, proc, port)
		return err
	})
	return conn, err
}

// connect connects the network that runc has created for an init process.
func connect(init int, a driver.Attachment) error {
	if !a.Address.IsValid() {
		return nil
	}
	namespace, err := os.Open(fmt.Sprintf("/proc/%d/ns/net", init))
	if err != nil {
		return err
	}
	defer namespace.Close()
	return netns.Connect(namespace, a)
}
