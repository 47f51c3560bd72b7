package ci

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"time"

	"github.com/tidwall/btree"

	"cube/api"
)

// The reference workload mimics Cube's hot paths (B-trees, JSON and small loopback messages) without running any
// of its logic. Dividing Cube's CPU time by the reference time cancels out the speed and load of the machine.
const (
	treeRows    = 100_000
	jsonRows    = 4_000
	roundTrips  = 4_000
	messageSize = 200 // bytes
)

// runReference runs the workload once and returns the CPU time used.
func runReference() (time.Duration, error) {
	before, err := cpuTime()
	if err != nil {
		return 0, err
	}
	insert()
	if err := errors.Join(encode(), exchange()); err != nil {
		return 0, fmt.Errorf("failed to run the reference workload: %w", err)
	}
	after, err := cpuTime()
	return after - before, err
}

func cpuTime() (time.Duration, error) {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		return 0, fmt.Errorf("failed to read the CPU time of this process: %w", err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano()), nil
}

// insert fills a B-tree with keys in a scattered but deterministic order.
func insert() {
	type row struct {
		key uint64
		_   [7]uint64
	}
	t := btree.NewBTreeGOptions(func(a, b row) bool { return a.key < b.key }, btree.Options{NoLocks: true, Degree: 32})
	for i := range uint64(treeRows) {
		t.Set(row{key: i * 0x9e3779b97f4a7c15})
		if i%1000 == 0 {
			t = t.Copy()
		}
	}
}

func encode() error {
	a := api.Allocation{ID: "0123456789abcdef", Name: "web/web[7]", Job: "web", Task: "web", Slot: 7,
		NodeID: "0123456789abcdef0123456789abcdef",
		Ports:  []api.PortBinding{{Label: "http", Host: 20000, To: 80}}, CreatedAt: time.Unix(1_700_000_000, 0).UTC()}
	for range jsonRows {
		b, err := json.Marshal(&a)
		if err != nil {
			return err
		}
		var back api.Allocation
		if err := json.Unmarshal(b, &back); err != nil {
			return err
		}
	}
	return nil
}

func exchange() (err error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	defer l.Close()
	served := make(chan error, 1)
	go func() { // This goroutine exits when the connection is closed. We wait for it below.
		c, err := l.Accept()
		if err == nil {
			_, err = io.Copy(c, c)
			err = errors.Join(err, c.Close())
		}
		served <- err
	}()
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		return err
	}
	b := make([]byte, messageSize)
	for range roundTrips {
		_, err = c.Write(b)
		if err == nil {
			_, err = io.ReadFull(c, b)
		}
		if err != nil {
			break
		}
	}
	return errors.Join(err, c.Close(), <-served)
}
