package budget

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

const kib, mib = 1 << 10, 1 << 20

// crowd counts the open connections of each group of senders.
type crowd struct {
	*Budget
	open map[string]int
}

func newCrowd(c Config) *crowd { return &crowd{New(c), map[string]int{}} }

// connect opens n connections, a millisecond apart. A %d in the address makes each come from another one.
func (c *crowd) connect(address string, n int, kind Kind, bytes int64) {
	for i := range n {
		sender, err := netip.ParseAddr(address)
		if err != nil {
			sender = netip.MustParseAddr(fmt.Sprintf(address, i))
		}
		c.open[address]++
		a := c.Open(sender, func() { c.open[address]-- })
		a.SetKind(kind)
		a.Add(bytes)
		time.Sleep(time.Millisecond)
	}
}

func (c *crowd) expect(t *testing.T, address string, least, most int) {
	t.Helper()
	if n := c.open[address]; n < least || n > most {
		t.Errorf("%s has %d connections, want %d to %d", address, n, least, most)
	}
}

func TestOneAddressMayUseWhatOthersDoNot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var latest Report
		c := newCrowd(Config{Limit: 8 * mib, OnShed: func(r Report) { latest = r }})
		c.connect("192.0.2.1", 80, Request, 100*kib)
		c.expect(t, "192.0.2.1", 80, 80)
		c.connect("198.51.100.%d", 40, Request, 100*kib)
		c.expect(t, "198.51.100.%d", 40, 40)
		c.expect(t, "192.0.2.1", 31, 41)
		if latest.Heaviest.String() != "192.0.2.1" || latest.Served == 0 {
			t.Errorf("reported %+v", latest)
		}
	})
}

func TestOneAddressCannotFillALargeBudgetUnlessItIsServed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		proxy := netip.MustParseAddr("192.0.2.9")
		c := newCrowd(Config{Limit: 1 << 40, PerSender: 8 * mib,
			Trusted: func(a netip.Addr) bool { return a == proxy }})
		c.connect("192.0.2.1", 1000, Waiting, 100*kib)
		c.expect(t, "192.0.2.1", 70, 81)
		c.connect("192.0.2.2", 1000, Request, smallBytes+mib)
		c.expect(t, "192.0.2.2", 7, 8)
		c.connect("192.0.2.3", 1000, Request, 100*kib)
		c.connect("192.0.2.3", 1, Request, 20*mib)
		c.expect(t, "192.0.2.3", 1000, 1000)
		c.connect(proxy.String(), 1000, Request, mib)
		c.expect(t, proxy.String(), 1000, 1000)
	})
}

func TestAnIPv6NetworkIsOneSender(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCrowd(Config{Limit: 8 * mib})
		c.connect("192.0.2.1", 4, Request, 100*kib)
		c.connect("2001:db8::%d", 1000, Request, 50*kib)
		c.expect(t, "192.0.2.1", 4, 4)
	})
}

func TestNewcomerSurvivesManyLightSenders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCrowd(Config{Limit: 8 * mib})
		c.connect("2001:db8:%d::1", 800, Waiting, 10*kib)
		c.connect("192.0.2.1", 4, Waiting, 100*kib)
		c.expect(t, "192.0.2.1", 4, 4)
		c.expect(t, "2001:db8:%d::1", 600, 799)
	})
}

func TestEachKindKeepsItsPart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCrowd(Config{Limit: 8 * mib})
		c.connect("192.0.2.1", 350, WebSocket, 10*kib)
		for _, kind := range []Kind{Waiting, Request, Exposed} {
			c.connect("2001:db8:%d::1", 2000, kind, 10*kib)
		}
		c.expect(t, "192.0.2.1", 350, 350)
	})
}

func TestTrustedSendersGoLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCrowd(Config{Limit: 8 * mib, Trusted: netip.Addr.Is4})
		c.connect("192.0.2.1", 60, Request, 100*kib)
		c.connect("2001:db8:%d::1", 1000, Request, 100*kib)
		c.expect(t, "192.0.2.1", 60, 60)
		c.connect("192.0.2.1", 60, Request, 100*kib)
		c.expect(t, "192.0.2.1", 70, 81)
	})
}

func TestMembersAreNeverShed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var members []netip.Addr
		for i := range 200 {
			members = append(members, netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}))
		}
		c := newCrowd(Config{Limit: mib, Members: func() []netip.Addr { return members }})
		c.connect("10.0.0.%d", 200, Waiting, 50*kib)
		c.connect("192.0.2.1", 10, Waiting, 50*kib)
		c.expect(t, "192.0.2.1", 10, 10)
		c.connect("2001:db8:%d::1", 1000, Waiting, 50*kib)
		c.expect(t, "10.0.0.%d", 200, 200)
		c.connect("10.0.0.1", 1000, Waiting, 50*kib) // A container on that machine floods the port.
		c.expect(t, "10.0.0.1", 1, 41)
	})
}

func TestOnlyGrowingConnectionsPauseInAFlood(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCrowd(Config{Limit: 8 * mib})
		a := c.Open(netip.MustParseAddr("192.0.2.1"), nil)
		expect := func(what string, growth int64, pauses bool) {
			start := time.Now()
			a.Add(growth)
			a.Pace(t.Context())
			if took := time.Since(start); (took > 0) != pauses || took > maxPause {
				t.Errorf("%s took %s", what, took)
			}
		}
		flood := func() { c.connect("192.0.2.2", 100, Waiting, mib) }
		flood()
		expect("a small connection", smallBytes, false)
		expect("one that grows", kib, true)
		flood()
		expect("one that keeps its size", 0, false)
		time.Sleep(time.Minute)
		c.connect("192.0.2.2", 2, Waiting, mib)
		expect("growth after ordinary shedding", kib, false)
	})
}

func TestScarceFilesCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCrowd(Config{Limit: 1 << 40, FileShare: 1})
		c.config.FileShare = 100 * float64(c.socketBytes()) / float64(c.Limit()) // enough for 100 sockets
		c.connect("192.0.2.1", 1000, Request, 1)
		c.expect(t, "192.0.2.1", 85, 101)
	})
}

func TestConnPaysForWhatItReadsUntilItIsExempt(t *testing.T) {
	strangers, known := New(Config{Limit: mib}), New(Config{Limit: mib})
	receive := func(n int) (*Conn, error) {
		near, far := net.Pipe()
		defer far.Close()
		go far.Write(make([]byte, n))
		c := strangers.Admit(near)
		_, err := c.Read(make([]byte, n))
		return c, err
	}
	c, _ := receive(1000)
	if held := strangers.Held(); held != connBytes+1000*handshakeExpansion {
		t.Errorf("holds %d", held)
	}
	c.Hold(7, 0)
	c.MoveTo(known)
	if strangers.Held() != 0 || known.Held() != connBytes+7 {
		t.Errorf("after the move, they hold %d and %d", strangers.Held(), known.Held())
	}
	c.Exempt()
	c.Hold(2*mib, 0)
	if known.Held() != 0 || c.closed.Err() != nil {
		t.Errorf("an exempt connection holds %d, and has the error %v", known.Held(), c.closed.Err())
	}
	heavy, _ := receive(mib)
	<-heavy.Context(context.Background()).Done()
	if strangers.Held() != 0 {
		t.Errorf("a shed connection holds %d", strangers.Held())
	}
}
