package certificates

import (
	"time"

	"cube/fsm"
)

// keepUnused is how long to keep a certificate after its last route is removed. Let's Encrypt only issues five
// certificates per host per week.
const keepUnused = 30 * day

// deleteAt returns when to delete a row that no route uses. Stopping and starting a job must not reset a rate limit.
func deleteAt(row *fsm.ACMEHost) time.Time {
	at := latest(row.UnusedSince.Add(time.Hour), row.Progress.RetryAfter)
	if row.Current != nil {
		at = latest(at, earliest(row.UnusedSince.Add(keepUnused), row.Current.NotAfter))
	}
	return at
}

// collect tracks the rows that no route uses, and eventually deletes them.
func (l *ACMELoop) collect(snapshot *fsm.Snapshot, hosts []fsm.TLSHost, now time.Time) error {
	const maxRows = 50 // per log entry; the write triggers another pass
	used := map[string]bool{}
	for _, h := range hosts {
		used[h.Host] = true
	}
	var update fsm.UpdateACME
	for stored := range snapshot.ACMEHosts() {
		row := *stored
		_, running := l.running[row.Host]
		if running || len(update.Hosts) == maxRows {
			continue
		}
		marked := !row.UnusedSince.IsZero()
		switch {
		case used[row.Host] && marked:
			row.UnusedSince = time.Time{}
			update.Hosts = append(update.Hosts, row)
		case !used[row.Host] && !marked:
			row.UnusedSince = now.UTC()
			update.Hosts = append(update.Hosts, row)
		case marked && row.Record.Name == "" && !now.Before(deleteAt(&row)):
			update.Delete = append(update.Delete, row.Host)
		}
	}
	if len(update.Hosts)+len(update.Delete) == 0 {
		return nil
	}
	return l.Apply(&update)
}
