package certificates

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"cube/agent/server/core/loop"
	"cube/api"
	"cube/fsm"
	"cube/internal/protocol/seal"
)

// loopWithCertificate returns a loop whose state has a certificate for a.test that is due in 60 days, but no routes.
func loopWithCertificate(t *testing.T, key *seal.Key) *ACMELoop {
	machine := fsm.New()
	l := &ACMELoop{Authority: Authority{Directory: "https://ca.test/dir"},
		ClusterKey: func() (*seal.Key, error) { return key, nil },
		State: loop.State{Machine: machine, Now: time.Now, Apply: func(b fsm.Body) error {
			return machine.Apply(machine.Snapshot().Index()+1, &fsm.Command{Body: b}).Err
		}}}
	now := time.Now()
	row := fsm.ACMEHost{Host: "a.test", Directory: l.Authority.Directory, Renewal: fsm.Renewal{At: now.Add(60 * day)},
		Current: &fsm.KeyPair{SealedKey: key.Seal(hostLabel+"a.test", []byte("key")),
			CertificateInfo: api.CertificateInfo{NotBefore: now, NotAfter: now.Add(90 * day)}}}
	if err := l.Apply(&fsm.UpdateACME{Hosts: []fsm.ACMEHost{row}}); err != nil {
		t.Fatal(err)
	}
	return l
}

func TestUnusedCertificateIsKeptThenDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := loopWithCertificate(t, seal.NewKey())
		go l.Run(t.Context())
		time.Sleep(29 * day)
		if l.Machine.Snapshot().ACMEHost("a.test").Current == nil {
			t.Error("deleted after 29 days")
		}
		time.Sleep(2 * day)
		if l.Machine.Snapshot().ACMEHost("a.test").Current != nil {
			t.Error("still there after 31 days")
		}
	})
}

func TestDueHosts(t *testing.T) {
	key := seal.NewKey()
	l := loopWithCertificate(t, key)
	orders := []fsm.RecentOrder{{At: time.Now(), Namespace: "greedy"}}
	err := l.changeAccount(func(a *fsm.ACMEAccount) { a.Orders = orders })
	if err != nil {
		t.Fatal(err)
	}
	hosts := []fsm.TLSHost{{Host: "b.test", Job: "greedy:web"}, {Host: "a.test", Job: "greedy:web"},
		{Host: "c.test", Job: "web"}}
	check := func(when string, key *seal.Key, after time.Duration, want string) {
		t.Helper()
		due, _ := l.due(l.Machine.Snapshot(), key, hosts, time.Now().Add(after))
		got := ""
		for _, a := range due {
			got += a.row.Host[:1]
		}
		if got != want {
			t.Errorf("%s: due are %q, want %q", when, got, want)
		}
	}
	check("at first", key, 0, "cb")
	check("at the renewal time", key, 61*day, "acb")
	check("after the expiry", key, 91*day, "acb")
	check("after a restore without the recovery key", seal.NewKey(), 0, "cba")
	if err := l.pause(time.Now().Add(day), ""); err != nil {
		t.Fatal(err)
	}
	check("during a pause", key, 0, "")
	l.Authority.Directory = "https://other.test/dir"
	check("with another authority", key, 0, "bac")
}

func TestNewSettingsEndTheBackoff(t *testing.T) {
	key, tomorrow := seal.NewKey(), time.Now().Add(day)
	l := loopWithCertificate(t, key)
	directory := l.Authority.Directory
	for _, command := range []fsm.Body{
		&fsm.UpdateACME{Hosts: []fsm.ACMEHost{
			{Host: "failed.test", Directory: directory, Progress: fsm.Progress{Failures: 12, NextAttempt: tomorrow}},
			{Host: "limited.test", Directory: directory, Progress: fsm.Progress{RetryAfter: tomorrow}}}},
		&fsm.SetSettings{Settings: api.Settings{ACME: api.ACMESettings{Email: "ops@shop.test"}}},
	} {
		if err := l.Apply(command); err != nil {
			t.Fatal(err)
		}
	}
	hosts := []fsm.TLSHost{{Host: "a.test"}, {Host: "failed.test"}, {Host: "limited.test"}}
	due, _ := l.due(l.Machine.Snapshot(), key, hosts, time.Now())
	if len(due) != 1 || due[0].row.Host != "failed.test" {
		t.Errorf("%d hosts are due, want only failed.test", len(due))
	}
}

func TestOrderLimitNeverDelaysExpiredCertificate(t *testing.T) {
	l := loopWithCertificate(t, seal.NewKey())
	now := time.Now()
	orders := slices.Repeat([]fsm.RecentOrder{{At: now, Namespace: "shop"}}, maxOrdersPerHour)
	if err := l.changeAccount(func(a *fsm.ACMEAccount) { a.Orders = orders }); err != nil {
		t.Fatal(err)
	}
	expiringIn := func(d time.Duration) *fsm.KeyPair {
		return &fsm.KeyPair{CertificateInfo: api.CertificateInfo{NotAfter: now.Add(d)}}
	}
	for name, c := range map[string]struct {
		row  fsm.ACMEHost
		wait time.Duration
	}{
		"new host":                      {fsm.ACMEHost{}, time.Hour},
		"requested":                     {fsm.ACMEHost{Current: expiringIn(day)}, time.Hour},
		"requested just before the end": {fsm.ACMEHost{Current: expiringIn(20 * time.Minute)}, 20 * time.Minute},
		"scheduled":                     {fsm.ACMEHost{Current: expiringIn(day), Renewal: fsm.Renewal{At: now}}, 0},
		"expired":                       {fsm.ACMEHost{Current: expiringIn(-time.Second)}, 0},
	} {
		err := (&attempt{loop: l, job: "shop:web", row: c.row}).checkOrderLimit()
		var wait time.Duration
		if p, ok := errors.AsType[*postponed](err); ok {
			wait = p.until.Sub(now)
		} else if err != nil {
			t.Fatal(err)
		}
		if wait != c.wait {
			t.Errorf("%s: waits for %s, want %s", name, wait, c.wait)
		}
	}
}
