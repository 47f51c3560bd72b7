package vip

import (
	"fmt"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func openAddresses(t *testing.T, dir string) *Addresses {
	a, err := NewBlock(netip.MustParsePrefix("198.18.8.0/21"), dir).OpenAddresses()
	check(t, err)
	t.Cleanup(func() { a.Close() })
	return a
}

func TestProcessesAgreeOnAddresses(t *testing.T) {
	dir := t.TempDir()
	var wg sync.WaitGroup
	var got [2][20]netip.Addr
	for process := range got {
		a := openAddresses(t, dir)
		for i := range got[process] {
			wg.Go(func() { got[process][i], _ = a.Address(fmt.Sprint("job", i)) })
		}
	}
	wg.Wait()
	restarted := openAddresses(t, dir)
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
		a, other := openAddresses(t, dir), openAddresses(t, dir)
		for i := range capacity { // Address would sync the file each time.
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
