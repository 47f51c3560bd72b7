package containers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"runtime"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"cube/internal/tools/bench/machine"
)

const (
	siteHost      = "web.test"
	visitInterval = 50 * time.Millisecond
)

// visitor calls the app of appScript through the edge on machine 1. It is not safe for concurrent use.
type visitor struct {
	client           http.Client
	requests, failed int
	failure          error // the first one
}

func newVisitor(from *machine.Machine) *visitor {
	dial := func(context.Context, string, string) (net.Conn, error) { return dialFrom(from, "10.77.0.1:80") }
	return &visitor{client: http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DialContext: dial}}}
}

// visit calls the app until ctx ends. For each instance of the version, it returns when that first answered its check,
// and when it first answered the visitor.
func (v *visitor) visit(ctx context.Context, version int) (checked, served []time.Time) {
	for sleep(ctx, visitInterval) == nil {
		v.requests++
		got, at, err := v.readPage()
		switch {
		case err != nil:
			v.failed++
			v.failure = cmp.Or(v.failure, err)
		case got == version && !slices.ContainsFunc(checked, at.Equal):
			checked = append(checked, at)
			served = append(served, time.Now())
		}
	}
	return checked, served
}

func (v *visitor) readPage() (version int, checked time.Time, err error) {
	resp, err := v.client.Get("http://" + siteHost)
	if err != nil {
		return 0, checked, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return 0, checked, errors.New(resp.Status)
	}
	var nanoseconds int64
	_, err = fmt.Fscan(resp.Body, &version, &nanoseconds)
	return version, time.Unix(0, nanoseconds), err
}

// dialFrom connects from within a machine's network.
func dialFrom(m *machine.Machine, address string) (conn net.Conn, err error) {
	err = inNetworkOf(m, func() (err error) {
		conn, err = net.Dial("tcp", address)
		return err
	})
	return conn, err
}

// inNetworkOf calls open in a machine's network, to which its sockets then belong.
func inNetworkOf(m *machine.Machine, open func() error) error {
	there, err := os.Open(m.Network())
	if err != nil {
		return err
	}
	defer there.Close()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	home, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return err
	}
	defer home.Close()
	if err := unix.Setns(int(there.Fd()), unix.CLONE_NEWNET); err != nil {
		return err
	}
	return errors.Join(open(), unix.Setns(int(home.Fd()), unix.CLONE_NEWNET))
}
