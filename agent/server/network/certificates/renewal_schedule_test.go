package certificates

import (
	"net/netip"
	"testing"
	"time"

	"github.com/mholt/acmez/v3/acme"

	"cube/api"
	"cube/fsm"
)

func onDay(n float64) time.Time { return time.Unix(1e9, 0).UTC().Add(time.Duration(n * float64(day))) }

func ninetyDays() *fsm.KeyPair {
	return &fsm.KeyPair{CertificateInfo: api.CertificateInfo{NotBefore: onDay(0), NotAfter: onDay(90)}}
}

func TestRenewalWithoutSuggestion(t *testing.T) {
	times := map[time.Time]bool{}
	for range 100 {
		r := planRenewal(ninetyDays(), time.Time{}, nil, onDay(0))
		if r.At.Before(onDay(57)) || r.At.After(onDay(60)) || !r.CheckAt.IsZero() {
			t.Fatalf("got %+v, want a time between days 57 and 60", r)
		}
		times[r.At] = true
	}
	if len(times) < 50 {
		t.Errorf("only %d different times", len(times))
	}
}

func TestRenewalFollowsAuthority(t *testing.T) {
	around := func(n float64) *acme.RenewalInfo {
		info := &acme.RenewalInfo{SelectedTime: onDay(n)}
		info.SuggestedWindow.Start, info.SuggestedWindow.End = onDay(n-1), onDay(n+1)
		return info
	}
	for name, c := range map[string]struct {
		info          *acme.RenewalInfo
		planned, want time.Time
	}{
		"first suggestion": {around(50), time.Time{}, onDay(50)},
		"same window":      {around(50), onDay(49.5), onDay(49.5)},
		"revocation":       {around(-2), onDay(50), onDay(-2)},
		"failed request":   {&acme.RenewalInfo{}, onDay(50), onDay(50)},
		"too late":         {around(89), time.Time{}, onDay(75)},
		"too soon":         {around(-2), time.Time{}, onDay(0).Add(time.Hour)},
	} {
		if r := planRenewal(ninetyDays(), c.planned, c.info, onDay(0)); r.At != c.want || r.CheckAt != onDay(0.25) {
			t.Errorf("%s: got %+v, want %s", name, r, c.want)
		}
	}
}

func TestBackoff(t *testing.T) {
	for _, c := range []struct {
		failures int
		day      float64
		want     time.Duration
	}{
		{1, 60, time.Minute}, {4, 60, 8 * time.Minute}, {1000, 70, day}, {1000, 85, 12 * time.Hour},
		{1000, 90, 15 * time.Minute}, {1000, 91, day / 10}, {1000, 100, day},
	} {
		if got := retryDelay(c.failures, ninetyDays(), onDay(c.day)); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestOrderLimit(t *testing.T) {
	var orders []fsm.RecentOrder
	place := func(namespace string, now time.Time) (n int) {
		for ; n < 1000 && orderAllowedAt(orders, api.RootNamespace(namespace), now) == now; n++ {
			orders = append(orders, fsm.RecentOrder{At: now, Namespace: api.RootNamespace(namespace)})
		}
		return n
	}
	if greedy, other := place("greedy", onDay(0)), place("other", onDay(0)); greedy != 100 || other != 2 {
		t.Errorf("placed %d and %d orders, want 100 and 2", greedy, other)
	}
	for _, namespace := range "abcdefghijklmnop" {
		place(string(namespace), onDay(0))
	}
	later := onDay(0).Add(time.Hour)
	if at := orderAllowedAt(orders, "greedy", onDay(0)); len(orders) != 120 || at != later {
		t.Errorf("placed %d orders, and the next is allowed at %s", len(orders), at)
	}
	if n := place("greedy", later); n != 100 {
		t.Errorf("placed %d orders an hour later", n)
	}
}

func TestEligibleHosts(t *testing.T) {
	private := Authority{Directory: "https://ca.internal/dir"}
	for host, want := range map[string][2]bool{
		"notexample.com": {true, true}, "web.example.com": {false, true}, "example.org": {false, true},
		"a.test": {false, true}, "a.internal": {false, true}, "web": {false, true},
		"web.localhost": {}, "*.notexample.com": {}, "192.0.2.1": {},
	} {
		s := fsm.New().Snapshot()
		h := fsm.TLSHost{Host: host}
		if got := [2]bool{new(Authority).Ineligible(s, h) == "", private.Ineligible(s, h) == ""}; got != want {
			t.Errorf("%s: eligible at the default and at a private authority: %v, want %v", host, got, want)
		}
		if (&Authority{Dev: true}).Ineligible(s, h) == "" || (&Authority{Disabled: true}).Ineligible(s, h) == "" {
			t.Errorf("%s is eligible although ACME is off", host)
		}
	}
}

func TestProbeAvoidsLocalServices(t *testing.T) {
	edges := []*api.Node{{Address: "10.0.0.4", Edge: &api.EdgeInfo{HTTPPort: 80, HTTPSPort: 443}}}
	for address, want := range map[string]int{
		"203.0.113.1": 2, "10.0.0.9": 2, "127.0.0.1": 0, "::1": 0, "0.0.0.0": 0, "169.254.169.254": 0,
	} {
		if got := probeTargets([]netip.Addr{netip.MustParseAddr(address)}, edges); len(got) != want {
			t.Errorf("%s: got targets %v, want %d", address, got, want)
		}
	}
}
