package certificates

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/mholt/acmez/v3/acme"

	"cube/agent/server/network/dnszone"
	"cube/api/reason"
	"cube/fsm"
	"cube/internal/lib/backoff"
	"cube/internal/lib/signal"
)

const (
	// usualPropagation is how long a new record may take before the user hears about it. It is also how long the leader
	// waits if a firewall keeps it from asking the name servers.
	usualPropagation = time.Minute
	// maxFailedDeletes makes the leader try to delete a record for about a day.
	maxFailedDeletes = 15
)

// startDNSChallenge creates the TXT record, waits for it, and then asks the CA to validate it. Problems with the record
// only postpone the order, so they cost no failed validation.
func (a *attempt) startDNSChallenge(ctx context.Context, offered []acme.Challenge) error {
	i := slices.IndexFunc(offered, func(c acme.Challenge) bool { return c.Type == acme.ChallengeTypeDNS01 })
	if i < 0 {
		return errors.New("the CA does not offer DNS-01")
	}
	c := offered[i]
	if c.Status != acme.StatusPending {
		return nil
	}
	name := cmp.Or(a.dns.Alias, "_acme-challenge."+strings.TrimPrefix(a.row.Host, "*."))
	client, err := a.dns.Open()
	if err != nil {
		return a.checkLater(reason.DNSUpdateFailed.New(name, err))
	}
	zone, err := dnszone.Find(ctx, a.loop.Authority.Resolvers, name)
	if err == nil {
		err = a.createRecord(ctx, client, fsm.DNSRecord{Zone: zone.Name, Name: name, Value: c.DNS01KeyAuthorization()})
	}
	if err != nil {
		return a.checkLater(reason.DNSUpdateFailed.New(name, err))
	}
	if err := a.awaitRecord(ctx, zone, txtRecord(client, a.row.Record)); err != nil {
		return err
	}
	if !signal.Pause(ctx, client.Settle) {
		return ctx.Err()
	}
	_, err = a.client.InitiateChallenge(ctx, a.account, c)
	return err
}

// txtRecord has the shortest TTL that the provider allows, since a cached answer would hide the next challenge.
func txtRecord(c *dnszone.Client, r fsm.DNSRecord) dnszone.Record {
	return dnszone.Record{Name: r.Name, Type: "TXT", Value: r.Value, TTL: c.MinTTL}
}

func (a *attempt) createRecord(ctx context.Context, client *dnszone.Client, record fsm.DNSRecord) error {
	old := a.row.Record
	sameRecord := old.Name == record.Name && old.Value == record.Value
	if sameRecord && !old.Created.IsZero() {
		return nil
	}
	// An unconfirmed record may exist, and some providers reject duplicates. If the settings have changed, the old
	// record may be out of reach, which must not block the new one.
	if old.Name != "" {
		if err := a.deleteRecord(ctx); err != nil {
			a.abandonRecord(err)
		}
	}
	a.row.Record = record
	if err := a.save(fsm.UpdateACME{}); err != nil {
		return err
	}
	if err := client.Add(ctx, record.Zone, txtRecord(client, record)); err != nil {
		return err
	}
	a.row.Record.Created = a.now()
	a.row.Progress.Problem = ""
	return a.save(fsm.UpdateACME{})
}

func (a *attempt) awaitRecord(ctx context.Context, zone *dnszone.Zone, record dnszone.Record) error {
	for {
		behind, seen := zone.Check(ctx, record)
		late := a.now().Sub(a.row.Record.Created) > usualPropagation
		switch {
		case behind == "" && (seen || late):
			return nil
		case late:
			return a.checkLater(reason.DNSNotPropagated.New(a.row.Record.Name, behind))
		case !signal.Pause(ctx, time.Second):
			return ctx.Err()
		}
	}
}

func (a *attempt) deleteRecord(ctx context.Context) error {
	provider := a.loop.Authority.providerOf(a.row.Host)
	if provider == nil {
		return errors.New("the settings have no dns block for the domain")
	}
	client, err := provider.Open()
	if err == nil {
		err = client.Delete(ctx, a.row.Record.Zone, txtRecord(client, a.row.Record))
	}
	return err
}

func (a *attempt) abandonRecord(err error) {
	if r := a.row.Record; !r.Created.IsZero() {
		a.loop.Logger.Warn("failed to delete a TXT record: delete it by hand", "name", r.Name, "value", r.Value,
			"error", err)
	}
	a.row.Record = fsm.DNSRecord{}
}

// cleanUp deletes the host's record, or schedules another try. It only returns an error if it can't save the outcome.
func (a *attempt) cleanUp(ctx context.Context) error {
	err := a.deleteRecord(ctx)
	r := &a.row.Record
	switch {
	case ctx.Err() != nil:
		return nil
	case err == nil:
		*r = fsm.DNSRecord{}
	case r.FailedDeletes == maxFailedDeletes:
		a.abandonRecord(err)
	default:
		r.NextDelete = a.now().Add(backoff.Delay(3*time.Second, day, r.FailedDeletes))
		r.FailedDeletes++
	}
	return a.save(fsm.UpdateACME{})
}

// dueCleanups returns an attempt for each record that no order needs any longer, and when to check again.
func (l *ACMELoop) dueCleanups(snapshot *fsm.Snapshot, hosts []fsm.TLSHost,
	now time.Time) (due []*attempt, next time.Time) {
	next = now.Add(time.Hour)
	usesDNS := map[string]bool{}
	for _, h := range hosts {
		usesDNS[h.Host] = l.Authority.allowedProvider(snapshot, h) != nil
	}
	for stored := range snapshot.ACMEHosts() {
		needed := stored.Progress.Order != nil && usesDNS[stored.Host]
		if stored.Record.Name == "" || needed {
			continue
		}
		if stored.Record.NextDelete.After(now) {
			next = earliest(next, stored.Record.NextDelete)
		} else {
			due = append(due, &attempt{loop: l, row: *stored, onlyCleanUp: true})
		}
	}
	return due, next
}
