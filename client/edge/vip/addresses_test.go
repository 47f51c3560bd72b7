package vip

import (
	"fmt"
	"net/netip"
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func openAddresses(t *testing.T, dir string, memory *os.File) *Addresses {
	a, err := NewBlock(netip.MustParsePrefix("198.18.8.0/21"), dir).OpenAddresses(memory)
	check(t, err)
	t.Cleanup(func() { a.Close() })
	return a
}

func TestProcessesAgreeOnAddresses(t *testing.T) {
	dir := t.TempDir()
	memory, err := NewMemory()
	check(t, err)
	defer memory.Close()
	var processes []*Addresses
	var wg sync.WaitGroup
	var got [2][20]netip.Addr
	for process := range got {
		a := openAddresses(t, dir, memory)
		processes = append(processes, a)
		for i := range got[process] {
			wg.Go(func() { got[process][i], _ = a.Address(fmt.Sprint("job", i)) })
		}
	}
	wg.Wait()
	for _, a := range processes {
		a.Flush()
	}
	restarted := openAddresses(t, dir, nil)
	for i, addr := range got[0] {
		if want := fmt.Sprint("job", i); got[1][i] != addr || restarted.Name(addr) != want ||
			restarted.Name(IPv6(addr)) != want {
			t.Errorf("%s is at %s and %s, and the first leads to %q", want, addr, got[1][i], restarted.Name(addr))
		}
	}
	for _, unassigned := range []string{"198.18.8.0", "198.18.8.1", "198.18.9.9", "198.18.0.2", "fd00::c612:802"} {
		if name := restarted.Name(netip.MustParseAddr(unassigned)); name != "" {
			t.Errorf("%s leads to %q", unassigned, name)
		}
	}
}

func TestFullBlockReusesTheLeastRecentlyUsedAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		memory, err := NewMemory()
		check(t, err)
		defer memory.Close()
		a, other := openAddresses(t, dir, memory), openAddresses(t, dir, memory)
		for i := range capacity { // Address would save the file each time.
			var r record
			r.touch()
			copy(r[timeSize:], fmt.Sprint("job", i))
			_, err := a.file.Write(r[:])
			check(t, err)
		}
		expect := func(a *Addresses, name, want string) {
			t.Helper()
			if got, err := a.Address(name); got.String() != want {
				t.Errorf("%s is at %s (%v), want %s", name, got, err, want)
			}
		}
		expect(other, "job1", "198.18.8.3")
		time.Sleep(time.Hour)
		a.Name(netip.MustParseAddr("198.18.8.2")) // a connection to job0
		expect(a, "new", "198.18.8.3")
		expect(other, "job1", "198.18.8.4")
		expect(other, "job0", "198.18.8.2")
	})
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestLookupsDoNotWaitForTheDisk(t *testing.T) {
	dir := t.TempDir()
	a := openAddresses(t, dir, nil)
	resume := lockFile(openAddresses(t, dir, nil).saved) // blocks every save
	addr, err := a.Address("web")
	check(t, err)
	if _, err := a.Address("db"); err != nil || a.Name(addr) != "web" {
		t.Errorf("%s leads to %q: %v", addr, a.Name(addr), err)
	}
	resume()
	a.Flush()
	if name := openAddresses(t, dir, nil).Name(addr.Next()); name != "db" {
		t.Errorf("after a restart, the second address leads to %q", name)
	}
}

func TestFullBlockTakesFromTheLargestNamespace(t *testing.T) {
	records := make([]record, capacity)
	copy(records[0][timeSize:], "db.shop.ns")
	for i := 1; i < capacity; i++ {
		records[i].touch()
		copy(records[i][timeSize:], fmt.Sprint(i, ".web.web.blog.ns"))
	}
	if reusable(func(i int) *record { return &records[i] }) == 0 {
		t.Error("a namespace lost its only address")
	}
}
