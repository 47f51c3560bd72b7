package certificates

import (
	"errors"
	"testing"
	"time"

	"cube/fsm"
	"cube/internal/protocol/seal"
)

func TestWhichFailuresKeepTheOrder(t *testing.T) {
	failure := errors.New("failed")
	for name, c := range map[string]struct {
		age          time.Duration
		outage       error
		issued, kept bool
	}{
		"a refusal":             {},
		"a failed download":     {issued: true, kept: true},
		"many failed downloads": {issued: true, age: 2 * maxOrderAge},
		"a short outage":        {outage: failure, kept: true},
		"a long outage":         {outage: failure, age: 2 * maxOrderAge},
	} {
		a := &attempt{loop: loopWithCertificate(t, seal.NewKey()), issued: c.issued}
		a.observed.outage = c.outage
		a.row.Progress = fsm.Progress{Warned: true, Order: &fsm.ACMEOrder{Created: time.Now().Add(-c.age)}}
		err := a.recordFailure(failure)
		if kept := a.row.Progress.Order != nil; err != nil || kept != c.kept {
			t.Errorf("%s: kept is %v, error is %v", name, kept, err)
		}
	}
}

func TestManualRenewalStillUsesRenewalInformation(t *testing.T) {
	key := seal.NewKey()
	l := loopWithCertificate(t, key)
	row := l.Machine.Snapshot().ACMEHost("a.test")
	row.Renewal.CheckAt = time.Now().Add(day)
	err := errors.Join(l.Apply(&fsm.UpdateACME{Hosts: []fsm.ACMEHost{row}}),
		l.Apply(&fsm.RenewCertificate{Host: row.Host}))
	row = l.Authority.load(l.Machine.Snapshot(), key, row.Host)
	if err != nil || row.Renewal.CheckAt.IsZero() || !nextAttempt(&row).IsZero() || scheduledRenewal(&row, time.Now()) {
		t.Errorf("got %+v, %v", row.Renewal, err)
	}
}
