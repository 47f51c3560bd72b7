package certificates

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/mholt/acmez/v3/acme"

	"cube/fsm"
	"cube/internal/protocol/seal"
)

const day = 24 * time.Hour

// load returns a host's row with any obsolete fields cleared. Fields become obsolete if the CA has changed, the keys
// were lost in a restore, or a user has asked for a new certificate.
func (a *Authority) load(snapshot *fsm.Snapshot, clusterKey *seal.Key, host string) fsm.ACMEHost {
	row := snapshot.ACMEHost(host)
	if row.Directory != a.directory() {
		row.Directory = a.directory()
		row.Renewal = fsm.Renewal{}
		row.Progress = fsm.Progress{}
	}
	if row.Current != nil && !canDecrypt(clusterKey, hostLabel+host, row.Current.SealedKey) {
		row.Current = nil
		row.Renewal = fsm.Renewal{}
	}
	if o := row.Progress.Order; o != nil && !canDecrypt(clusterKey, hostLabel+host, o.SealedKey) {
		row.Progress = fsm.Progress{}
	}
	if row.Handled != row.Requested {
		row.Handled = row.Requested
		row.Renewal.At = time.Time{} // keep CheckAt so that the order still references the old certificate
		row.Progress.NextAttempt = time.Time{}
	}
	row.UnusedSince = time.Time{}
	return row
}

func hasValidCertificate(row *fsm.ACMEHost, now time.Time) bool {
	return row.Current != nil && now.Before(row.Current.NotAfter)
}

// scheduledRenewal reports whether the next order is the regular replacement of a certificate that is still valid.
func scheduledRenewal(row *fsm.ACMEHost, now time.Time) bool {
	return hasValidCertificate(row, now) && !row.Renewal.At.IsZero()
}

// nextAttempt returns when the next request to the CA is due for the host.
func nextAttempt(row *fsm.ACMEHost) time.Time {
	at := row.Renewal.At
	if check := row.Renewal.CheckAt; !check.IsZero() && check.Before(at) {
		at = check
	}
	return latest(at, row.Progress.NextAttempt, row.Progress.RetryAfter)
}

func latest(times ...time.Time) time.Time   { return slices.MaxFunc(times, time.Time.Compare) }
func earliest(times ...time.Time) time.Time { return slices.MinFunc(times, time.Time.Compare) }

// planRenewal picks a time in the CA's suggested window (RFC 9773). If there is no window, it picks a time shortly
// before two thirds of the lifetime have passed. planned is the previous choice, if any. info is nil if the CA doesn't
// provide renewal information, and empty if the request for it failed.
func planRenewal(c *fsm.KeyPair, planned time.Time, info *acme.RenewalInfo, now time.Time) fsm.Renewal {
	life := max(c.Lifetime(), time.Second)
	r := fsm.Renewal{At: planned}
	if planned.IsZero() {
		r.At = c.NotAfter.Add(-life/3 - rand.N(life/30))
	}
	if info != nil {
		r.CheckAt = now.Add(6 * time.Hour)
		if info.RetryAfter != nil {
			wait := max(info.RetryAfter.Sub(now), time.Minute)
			r.CheckAt = now.Add(min(wait, day))
		}
		w := info.SuggestedWindow
		outsideWindow := planned.Before(w.Start) || planned.After(w.End)
		if info.HasWindow() && outsideWindow {
			r.At = earliest(info.SelectedTime, c.NotAfter.Add(-life/6)) // leave time for retries
		}
	}
	if planned.IsZero() { // a CA that always suggests renewing now must not cause a tight loop
		pause := min(max(life/500, time.Second), time.Hour)
		r.At = latest(r.At, now.Add(pause))
	}
	return r
}
