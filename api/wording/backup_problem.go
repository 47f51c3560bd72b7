package wording

import (
	"time"

	"cube/api"
)

// BackupProblem describes the problem with a backup store if the latest backup failed or no backup has been verified
// for two intervals. leaderSince is the time at which the given server became the leader. ok is false if the store
// needs no attention.
func BackupProblem(server string, t api.BackupTarget, leaderSince, now time.Time) (_ api.Problem, ok bool) {
	overdue := now.Sub(t.LastVerified) > 2*t.Every
	// Give a new leader time to take its first backup, for example after the whole cluster was shut down.
	newLeader := now.Sub(leaderSince) <= t.Every
	late := overdue && !newLeader
	if t.Error == "" && !late {
		return api.Problem{}, false
	}
	p := api.Problem{Kind: api.KindBackupFailed,
		Object: api.ProblemServer, Name: server, Severity: api.SeverityWarning,
		Summary: "Backup to " + t.To + " failed", Reason: "The latest attempt failed: " + t.Error + ".",
		Hint: "Check the store and its backup block in 'cube settings show'. Cube keeps retrying. To retry right away, run 'cube operator backup now'."}
	if t.Error == "" {
		p.Kind = api.KindBackupOverdue
		p.Summary = "Backup to " + t.To + " is overdue"
		p.Reason = "The current attempt has not finished."
		p.Hint = "Check whether the store is slow or unresponsive."
	}
	if overdue {
		p.Severity = api.SeverityError
	}
	if !t.LastVerified.IsZero() {
		p.Reason += " The last verified backup is from " + t.LastVerified.UTC().Format("2006-01-02 15:04 MST") + "."
	}
	return p, true
}
