package certificates

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/agent/server/network/dnszone"
	"cube/api"
	"cube/fsm"
	"cube/internal/protocol/seal"
)

func TestWhoMayUseADNSProvider(t *testing.T) {
	l := loopWithCertificate(t, seal.NewKey())
	l.Authority.DNS = []dnszone.Provider{{Domain: "eu.a.test"}, {Domain: "a.test"}}
	if err := l.Apply(&fsm.SetQuota{Namespace: "eu", Change: api.Quota{Hosts: &[]string{"*.eu.a.test"}}}); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ job, host, want string }{
		{"web", "*.a.test", "a.test"},
		{"web", "nota.test", ""},
		{"", "ui.a.test", "a.test"},
		{"unlimited:web", "mail.a.test", ""},
		{"eu:web", "mail.a.test", ""},
		{"eu:web", "eu.a.test", ""},
		{"eu:web", "*.eu.a.test", "eu.a.test"},
	} {
		got := ""
		if p := l.Authority.allowedProvider(l.Machine.Snapshot(), fsm.TLSHost{Job: c.job, Host: c.host}); p != nil {
			got = p.Domain
		}
		if got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestRecordOfARemovedRouteIsRetriedThenReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := loopWithCertificate(t, seal.NewKey())
		var log strings.Builder
		l.Logger = hclog.New(&hclog.LoggerOptions{Output: &log})
		row := fsm.ACMEHost{Host: "b.test", Progress: fsm.Progress{Order: &fsm.ACMEOrder{}},
			Record: fsm.DNSRecord{Name: "_acme-challenge.b.test", Created: time.Now()}}
		if err := l.Apply(&fsm.UpdateACME{Hosts: []fsm.ACMEHost{row}}); err != nil {
			t.Fatal(err)
		}
		go l.Run(t.Context())
		time.Sleep(day / 2)
		if l.Machine.Snapshot().ACMEHost("b.test").Record.FailedDeletes < 2 {
			t.Error("the deletion is not being retried")
		}
		synctest.Sleep(2 * day)
		if strings.Count(log.String(), row.Record.Name) != 1 {
			t.Errorf("want one warning, got %q", log.String())
		}
	})
}
