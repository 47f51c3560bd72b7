package notify

import (
	"maps"
	"slices"
	"time"

	"cube/api"
	"cube/api/problemkind"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/model"
)

// Messages follow three rules. The list is grouped by cause. A problem waits for as long as its kind says. And news is
// always sent, whereas a repetition is held back.
const (
	// reconnectTime is how long the nodes take to find a new leader. Until then, they are blamed for nothing.
	reconnectTime = 10 * time.Second
	// A problem that has come back flapLimit times, each within an hour, only ends once it has stayed away: see calm.
	flapLimit = 2
	// maxSingles is the most problems at once that get a message each. More share a summary.
	maxSingles = 3
	// After burst messages from one source, its problems are collected: see news.source.
	burst = 5
	// maxBacklog is how many messages may wait for a webhook. Further problems are announced when the webhook works
	// again, if they are still open.
	maxBacklog = 20
)

// isDue reports whether a problem or one of its consequences has lasted long enough to be announced.
func isDue(p *api.Problem, now time.Time) bool {
	hasLasted := func(p api.Problem) bool { return !p.Planned && now.Sub(p.Since) >= problemkind.Wait(&p) }
	age := now.Sub(p.Since)
	switch {
	case p.Planned, p.Kind == api.KindNodeDisconnected && age < reconnectTime:
		return false
	case len(p.Sites) > 0 && age >= problemkind.Brief:
		return true
	}
	return hasLasted(*p) || slices.ContainsFunc(p.Consequences, hasLasted)
}

// announcer compares the problems with what one webhook has been told, which is in the state. Its own fields only
// delay messages, so a new leader can start without them. It is not safe for concurrent use.
type announcer struct {
	webhook     Webhook
	causes      map[string]explanation // by the ID of a consequence
	absences    map[string]time.Time   // by the ID of a problem or a site that was told: since when it has been away
	burstFullAt map[source]time.Time   // when it may send a full burst again
}

// explanation is the cause that a problem last had.
type explanation struct {
	cause string
	kind  string // of the consequence
	at    time.Time
}

func newAnnouncer(w Webhook) *announcer {
	return &announcer{webhook: w, causes: map[string]explanation{}, absences: map[string]time.Time{},
		burstFullAt: map[source]time.Time{}}
}

// permissions returns those of the webhook's readers.
func (w Webhook) permissions() *api.Permissions {
	p := &api.Permissions{Owner: len(w.Namespaces) == 0}
	for _, namespace := range w.Namespaces {
		p.Grants = append(p.Grants, api.Grant{Role: api.RoleViewer, Namespace: namespace})
	}
	return p
}

// concerns reports whether the webhook is told of a problem. A team only hears of machines if its jobs suffer.
func (w Webhook) concerns(p api.Problem) bool {
	if len(w.Namespaces) == 0 {
		return p.ID != wording.WebhookProblemID(w.Name) // Its own failure is over by the time a message arrives.
	}
	affectsJobs := p.Job != "" || len(p.Sites) > 0
	return !p.Object.IsMachine() || affectsJobs || slices.ContainsFunc(p.Consequences, w.concerns)
}

// news is a problem that needs a message, along with its record after that message.
type news struct {
	problem api.Problem
	record  model.ProblemRecord

	// If the record has ended: when, and which of its sites now suffer from another problem.
	end     time.Time
	failing []string
}

// next returns the change that brings the webhook up to date, or nil. The caller must commit it.
func (a *announcer) next(s *fsm.Snapshot, list []api.Problem, lasts func(id string) bool,
	now time.Time) *fsm.RecordProblems {
	c := &comparison{announcer: a, Snapshot: s, now: now, change: &fsm.RecordProblems{Receiver: a.webhook.Name},
		sites: newSiteStates(s, list), away: map[string]time.Time{}, awaited: map[string]bool{}}
	list, recovering := a.withoutRecovering(list, now)
	if len(backlog(s, a.webhook.Name)) >= maxBacklog {
		return nil
	}
	var opened, ended []news
	listed := map[string]bool{}
	for _, p := range list {
		listed[p.ID] = true
		opened = append(opened, c.compare(p)...)
	}
	for _, r := range s.ProblemRecords() {
		if r.Receiver == a.webhook.Name && !listed[r.ID] {
			ended = append(ended, c.miss(*r, lasts(r.ID) || recovering[r.ID])...)
		}
	}
	a.absences = c.away
	a.send(c.change, opened, now)
	a.send(c.change, ended, now)
	if len(c.change.Put)+len(c.change.Delete) == 0 {
		return nil
	}
	return c.change
}

// withoutRecovering leaves out the problems that have just lost their cause, and returns the IDs of those causes.
func (a *announcer) withoutRecovering(list []api.Problem, now time.Time) (rest []api.Problem, causes map[string]bool) {
	maps.DeleteFunc(a.causes, func(_ string, e explanation) bool { return now.Sub(e.at) >= problemkind.Short })
	causes = map[string]bool{}
	for _, p := range list {
		e, hadCause := a.causes[p.ID]
		newFailure := p.Cause != "" && e.kind != p.Kind && p.Kind != api.KindUnhealthy
		if hadCause && !newFailure {
			causes[e.cause] = true
		} else {
			rest = append(rest, p)
			e = explanation{cause: p.ID, at: now}
		}
		if e.cause == p.ID && !p.Planned && !isDue(&p, now) { // Don't hide consequences behind a cause that isn't told.
			continue
		}
		for _, c := range p.Consequences {
			a.causes[c.ID] = explanation{e.cause, c.Kind, e.at}
		}
	}
	return rest, causes
}

// source has a rate limit. Each namespace and severity has its own, and so have sites. So a namespace can't delay the
// messages about other namespaces or machines, and nothing else can delay one about a site.
type source struct {
	name     string
	interval time.Duration // between its messages, once it has used up its burst
}

func (n *news) source() source {
	name := string(n.record.Severity) + "/" + string(api.RootNamespace(n.record.Namespace))
	if n.record.Ended {
		name = stateResolved
	}
	if len(n.problem.Sites) > 0 {
		return source{name, problemkind.Brief}
	}
	return source{name, problemkind.Short}
}

// send adds messages about problems that have all opened, or all ended. It skips the problems whose source has
// used up its burst. A later call to next finds them again.
func (a *announcer) send(change *fsm.RecordProblems, all []news, now time.Time) {
	maps.DeleteFunc(a.burstFullAt, func(_ source, at time.Time) bool { return !at.After(now) })
	all = slices.DeleteFunc(all, func(n news) bool {
		return a.burstFullAt[n.source()].Sub(now) > (burst-1)*n.source().interval
	})
	all = all[:min(len(all), maxListed)]
	var problems []api.Problem
	var records []model.ProblemRecord
	inStorm := false
	for _, n := range all {
		if n.problem.Outcome != "" { // It is part of the reason.
			n.record.Told = setOf(n.record.Told, []string{outcomeFact(&n.problem)})
		}
		problems = append(problems, n.problem)
		records = append(records, n.record)
		// Each problem adds an interval to the time until its source has a full burst again.
		from := n.source()
		debt := max(0, a.burstFullAt[from].Sub(now)) + from.interval
		inStorm = inStorm || debt > burst*from.interval
		a.burstFullAt[from] = now.Add(min(debt, burst*from.interval))
	}
	change.Put = append(change.Put, records...)
	switch {
	case len(all) <= maxSingles && !inStorm:
		for _, n := range all {
			change.Messages = append(change.Messages, problemMessage(n.text(), n.record))
		}
	case records[0].Ended:
		change.Messages = append(change.Messages, problemMessage(wording.ProblemsEnded(problems), records...))
	default:
		change.Messages = append(change.Messages, problemMessage(wording.ProblemsOpened(problems), records...))
	}
}

func (n *news) text() string {
	flaps := n.record.Returns >= flapLimit
	switch {
	case len(n.failing) > 0:
		return wording.CauseEnded(n.failing, &n.problem)
	case n.record.Ended && flaps:
		return wording.ProblemEnded(&n.problem, n.end, n.record.Returns)
	case n.record.Ended:
		return wording.ProblemEnded(&n.problem, n.end, 0)
	case flaps:
		return wording.ProblemOpened(&n.problem) + "\n" + wording.Flapping(calm(&n.record))
	}
	return wording.ProblemOpened(&n.problem)
}

// backlog returns the messages about problems that a webhook has yet to accept, oldest first.
func backlog(s *fsm.Snapshot, webhook string) (waiting []*model.Notification) {
	for _, c := range s.NotifyCursors() {
		if c.Receiver != webhook {
			continue
		}
		for _, n := range s.NotificationsAfter(c.Position) {
			if n.Receiver == webhook {
				waiting = append(waiting, n)
			}
		}
	}
	return waiting
}
