package notify

import (
	"slices"
	"testing"
	"time"

	"cube/api"
	"cube/fsm"
)

func TestProblemIsOnlySentAgainIfItGotWorse(t *testing.T) {
	start := time.Unix(1_000_000, 0).UTC()
	change := start.Add(time.Hour)
	old := func(kind string, severity api.Severity, sites ...string) api.Problem {
		return api.Problem{ID: "old", Kind: kind, Object: api.ProblemJob, Name: "shop", Job: "shop", Since: start,
			Severity: severity, Sites: sites}
	}
	machine := func(kind string, since time.Time, consequences ...api.Problem) api.Problem {
		return api.Problem{ID: "machine", Kind: kind, Object: api.ProblemNode, Name: "m1", Since: since,
			Severity: api.SeverityError, Consequences: consequences}
	}
	newError := func(job string) api.Problem {
		return api.Problem{ID: "new", Kind: api.KindCrashing, Object: api.ProblemJob, Name: job, Job: job,
			Since: change, Severity: api.SeverityError}
	}
	oom, oomWithSite := old(api.KindOutOfMemory, api.SeverityError), old(api.KindOutOfMemory, api.SeverityError, "a")
	longDown := machine(api.KindNodeDown, start.Add(time.Minute))
	oomWithSiteDown := oomWithSite
	oomWithSiteDown.SitesDown = 1
	timeout := old(api.KindCrashing, api.SeverityError)
	timeout.Cause = "timeout"
	backup := func(kind string) api.Problem {
		return api.Problem{ID: "backup", Kind: kind, Object: api.ProblemVolume, Since: start,
			Severity: api.SeverityError}
	}
	type list = []api.Problem
	for name, test := range map[string]struct {
		before, after list
		want          []string // the IDs that are sent after the change
	}{
		"a warning becomes an error": {list{old(api.KindRestarted, api.SeverityWarning)}, list{oom}, []string{"old"}},
		"a site suffers":             {list{oom}, list{oomWithSite}, []string{"old"}},
		"a site recovers":            {list{oomWithSite}, list{oom}, nil},
		"the next step of a restart": {list{oom}, list{old(api.KindNotPlaced, api.SeverityError)}, nil},
		"another cause":              {list{oom}, list{timeout}, []string{"old"}},
		"a failing site goes down":   {list{oomWithSite}, list{oomWithSiteDown}, []string{"old"}},
		"a backup has another fault": {list{backup(api.KindBackupBehind)}, list{backup(api.KindBackupFailed)},
			[]string{"backup"}},
		"a warning becomes a consequence": {list{old(api.KindRestarted, api.SeverityWarning), longDown},
			list{machine(api.KindNodeDown, longDown.Since, oom)}, []string{"machine"}},
		"an unhealthy node dies": {list{machine(api.KindNodeUnhealthy, start)}, list{machine(api.KindNodeDown, start)},
			[]string{"machine"}},
		"a machine dies, and is noticed later": {list{oom},
			list{oomWithSite, machine(api.KindNodeDown, change.Add(10*time.Second))},
			[]string{"old", "machine"}},
		"another job fails":            {list{oom}, list{oomWithSite, newError("blog")}, []string{"old", "new"}},
		"a machine has long been down": {list{oom, longDown}, list{oomWithSite, longDown}, []string{"old"}},
		"a new consequence": {list{longDown}, list{machine(api.KindNodeDown, longDown.Since, newError("shop"))},
			[]string{"machine"}},
		"a consequence that had its message": {list{oom, longDown},
			list{machine(api.KindNodeDown, longDown.Since, oom)}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			state, a := fsm.New(), newAnnouncer(Webhook{Name: "ops"})
			settings := api.Settings{Webhooks: []api.Webhook{{Name: "ops"}}}
			state.Apply(1, &fsm.Command{Body: &fsm.SetSettings{Settings: settings}})
			announce := func(all list, from, until time.Time) (sent []string) {
				for now := from; now.Before(until); now = now.Add(5 * time.Second) {
					isToCome := func(p api.Problem) bool { return p.Since.After(now) }
					begun := slices.DeleteFunc(slices.Clone(all), isToCome)
					c := a.next(state.Snapshot(), begun, func(string) bool { return true }, now)
					if c == nil {
						continue
					}
					for _, r := range c.Put {
						if r.ToldAt.Equal(now) {
							sent = append(sent, r.ID)
						}
					}
					if r := state.Apply(state.Snapshot().Index()+1, &fsm.Command{At: 1, Body: c}); r.Err != nil {
						t.Fatal(r.Err)
					}
				}
				return sent
			}
			if sent := announce(test.before, start, change); len(sent) != len(test.before) {
				t.Fatalf("at first, %q were sent", sent)
			}
			if sent := announce(test.after, change, change.Add(time.Hour)); !slices.Equal(sent, test.want) {
				t.Errorf("%q were sent, want %q", sent, test.want)
			}
		})
	}
}
