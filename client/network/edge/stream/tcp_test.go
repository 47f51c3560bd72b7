//go:build integration

package stream

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"runtime"
	"testing"
	"time"

	"cube/api"
	"cube/internal/lib/budget"
	"cube/internal/model"
	"cube/internal/test/netnstest"
)

func TestLargeTransferWithHalfClose(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	l := newFixture(t).start(api.Expose{}).instance("[::1]:1")
	sent := make([]byte, 16<<20)
	rand.Read(sent)
	for _, address := range []string{exposed, "[::1]:1883"} {
		client, instance := dial(t, "tcp", address), accept(t, l)
		for _, way := range [][2]net.Conn{{client, instance}, {instance, client}} {
			go func() {
				way[0].Write(sent)
				way[0].(*net.TCPConn).CloseWrite()
			}()
			if got, err := io.ReadAll(way[1]); err != nil || !bytes.Equal(got, sent) {
				t.Fatalf("got %d bytes (%v), which are not the %d that were sent", len(got), err, len(sent))
			}
		}
	}
}

// TestLargeTransferStaysInTheKernel guards the use of splice. A wrapper around a connection would silently end it.
func TestLargeTransferStaysInTheKernel(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	const size = 64 << 20
	l := newFixture(t).start(api.Expose{}).instance("127.0.0.1:1")
	client, instance := dial(t, "tcp", exposed), accept(t, l)
	for _, way := range [][2]net.Conn{{client, instance}, {instance, client}} {
		before := bytesRead(t)
		go way[0].Write(make([]byte, size))
		received, err := io.CopyN(io.Discard, way[1], size)
		check(t, err)
		if copied := bytesRead(t) - before - received; copied > size/2 {
			t.Errorf("the proxy copied %d of %d bytes through its own memory", copied, size)
		}
	}
}

// bytesRead returns how much this process has read. The kernel doesn't count what it splices.
func bytesRead(t *testing.T) (n int64) {
	counters, err := os.ReadFile("/proc/self/io")
	check(t, err)
	_, err = fmt.Sscanf(string(counters), "rchar: %d", &n)
	check(t, err)
	return n
}

func TestRetryAndReset(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	f, l := newFixture(t).start(api.Expose{}), listen(t, "127.0.0.1:3")
	f.setEndpoints(endpoint("127.0.0.1:1"), endpoint("127.0.0.1:2"), fallback("127.0.0.1:3"))
	client, instance := dial(t, "tcp", exposed), accept(t, l)
	transfer(t, instance, client)
	reset(instance.(*net.TCPConn))
	expectReset(t, client)
}

func TestOnlyOnUnhealthyClosesConnections(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	f := newFixture(t).start(api.Expose{})
	l := f.instance("127.0.0.1:1")
	kept, keptInstance := dial(t, "tcp", exposed), accept(t, l)
	f.closeUnhealthy = true
	f.setEndpoints(endpoint("127.0.0.1:1"))
	client, instance := dial(t, "tcp", exposed), accept(t, l)
	transfer(t, client, instance)

	f.setEndpoints(unhealthy("127.0.0.1:1"))
	expectReset(t, client)
	expectReset(t, instance)
	transfer(t, kept, keptInstance)
}

func TestRemovedInstanceKeepsItsConnectionsUnlessItsMachineIsDead(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	f := newFixture(t).start(api.Expose{})
	l := f.instance("127.0.0.1:1")
	kept, keptInstance := dial(t, "tcp", exposed), accept(t, l)

	machine := netnstest.NewPeer(t, "lan", "ip address add 10.0.0.2/24 dev eth0")
	netnstest.Sh(t, "ip address add 10.0.0.1/24 dev lan")
	check(t, machine.Do(func() (err error) {
		l, err = net.Listen("tcp", "10.0.0.2:2")
		return err
	}))
	f.setEndpoints(endpoint("10.0.0.2:2"))
	client := dial(t, "tcp", exposed)
	transfer(t, client, accept(t, l))
	netnstest.Sh(t, "ip neighbor replace 10.0.0.2 dev lan lladdr 02:00:00:00:00:01")
	io.WriteString(client, "query")
	f.setEndpoints()
	expectReset(t, client)
	transfer(t, kept, keptInstance)
}

func TestOneClientCannotTakeAllConnections(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	f := newFixture(t)
	f.config.Budget = budget.New(budget.Config{Limit: 1 << 20})
	l := f.start(api.Expose{}).instance("127.0.0.1:1")
	visitor, instance := dialFrom(t, "127.0.0.2"), accept(t, l)
	open := []net.Conn{visitor, instance}
	for range 100 {
		open = append(open, dialFrom(t, "127.0.0.3"), accept(t, l))
	}
	expectReset(t, open[2])
	transfer(t, visitor, instance)
	for _, conn := range open {
		conn.Close()
	}
	f.stopAccepting()
	check(t, f.Shutdown(t.Context()))
	if held := f.config.Budget.Held(); held != 0 {
		t.Errorf("closed connections still hold %d bytes", held)
	}
}

func TestConnectionsLastUntilShutdownGivesUp(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	f := newFixture(t).start(api.Expose{})
	l := f.instance("127.0.0.1:1")
	client, instance := dial(t, "tcp", exposed), accept(t, l)
	f.stopAccepting()
	ctx, giveUp := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- f.Shutdown(ctx) }()
	transfer(t, client, instance)
	giveUp()
	expectReset(t, client)
	if err := <-done; !errors.Is(err, context.Canceled) {
		t.Errorf("Shutdown returned %v", err)
	}
}

func TestIdleConnectionsAreSmall(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	const n = 500
	f := newFixture(t)
	l := f.start(api.Expose{}).instance("127.0.0.1:1")
	usage := func() (heap, stacks, files int) {
		runtime.GC()
		runtime.GC() // empties the buffer pool
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		open, err := os.ReadDir("/proc/self/fd")
		check(t, err)
		return int(m.HeapAlloc) / n, int(m.StackInuse) / n, len(open) / n
	}
	heapBefore, stacksBefore, _ := usage()
	for range n {
		client, instance := dial(t, "tcp", exposed), accept(t, l)
		io.WriteString(client, "?")
		// If the machine stalls, the proxy abandons its connection attempt and makes another.
		for _, err := instance.Read([]byte{0}); err != nil; _, err = instance.Read([]byte{0}) {
			instance = accept(t, l)
		}
		transfer(t, instance, client)
	}
	heap, stacks, files := usage()
	t.Logf("per connection, including the test's two sockets: %d B of heap, %d B of stack, %d files",
		heap-heapBefore, stacks-stacksBefore, files)
	// The size of the stacks depends on the race detector.
	if heap-heapBefore > 6500 || files > 4 {
		t.Error("want at most 6500 B of heap and 4 files")
	}
}

func TestBusyInstanceKeepsItsUploadWhileItDrains(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	f := newFixture(t).start(api.Expose{})
	l := f.instance("127.0.0.1:1")
	client, instance := dial(t, "tcp", exposed), accept(t, l)
	transfer(t, client, instance)
	f.setEndpoints()
	go client.Write(make([]byte, 32<<20))
	<-time.After(deadPeerTimeout + 4*time.Second) // The instance is busy.
	_, err := io.CopyN(io.Discard, instance, 32<<20)
	check(t, err)
}

func TestSlowReaderGetsWhatWasSentBeforeTheClose(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	netnstest.Sh(t, "cd /proc/sys/net/ipv4; echo 4096 65536 65536 >tcp_rmem; echo 4096 2097152 2097152 >tcp_wmem")
	l := newFixture(t).start(api.Expose{}).instance("127.0.0.1:1")
	client, instance := dial(t, "tcp", exposed), accept(t, l)
	const size = 160 << 10 // more than the client takes at once, and less than the proxy queues
	instance.Write(make([]byte, size))
	instance.(*net.TCPConn).SetLinger(60) // Close blocks until the proxy has it all.
	instance.Close()
	for range size >> 12 {
		client.Write([]byte("ping"))
		<-time.After(5 * time.Millisecond) // The client is slow.
		_, err := io.CopyN(io.Discard, client, 1<<12)
		check(t, err)
	}
}

func TestLostWriterKeepsItsConnectionsUntilItIsGivenUp(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	f := newFixture(t).start(api.Expose{})
	l := f.instance("127.0.0.1:1")
	client, instance := dial(t, "tcp", exposed), accept(t, l)
	e := endpoint("127.0.0.1:1")
	for _, e.State = range []model.EndpointState{model.EndpointLostWriter, model.EndpointHealthy,
		model.EndpointLostWriter} {
		f.setEndpoints(e)
		transfer(t, client, instance)
	}
	f.setEndpoints()
	expectReset(t, client)
}
