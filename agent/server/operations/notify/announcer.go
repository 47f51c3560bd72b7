package notify

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/model"
)

const (
	// reconnectTime is how long the nodes take to find a new leader. Until then, they are blamed for nothing.
	reconnectTime = 10 * time.Second
	// maxSiteDelay limits the announceDelay of any problem that keeps a site down.
	maxSiteDelay = 5 * time.Minute
	// For aftermath after a message about a problem, its new consequences are expected and get no message.
	aftermath = 5 * time.Minute
	// recoveryTime is how long a consequence may outlast its cause before it is announced as a problem of its own.
	recoveryTime = 2 * time.Minute
	// causeDelay is how long a job's problem must stay worse before it is sent again. By then, Cube has noticed a
	// machine whose failure is the real cause.
	causeDelay = 30 * time.Second
	// causeWindow is how long a new problem counts as the cause of an older one that gets worse.
	causeWindow = 2 * time.Minute

	// A problem that has come back flapLimit times, each within flapMemory, only ends once it stays away for calmTime.
	flapLimit  = 2
	flapMemory = time.Hour
	calmTime   = 30 * time.Minute

	// maxSingles is the most problems at once that get a message each. More share a summary.
	maxSingles = 3
	// After burst messages from one namespace, its problems are collected and sent every stormInterval.
	burst         = 5
	stormInterval = time.Minute
	// maxBacklog is how many messages may wait for a webhook. Further problems are announced when the webhook works
	// again, if they are still open.
	maxBacklog = 20
)

// announceDelay returns how long a problem must last before it is announced. A kind only needs an entry here if it
// comes and goes in a healthy cluster, or if it is a warning that can't wait.
func announceDelay(p *api.Problem) time.Duration {
	if p.Severity == api.SeverityError {
		switch p.Kind {
		case api.KindNotPlaced, api.KindUnhealthy, api.KindCertificate, api.KindTunnel, api.KindNoEdge,
			api.KindWaiting, api.KindRestarted, api.KindSlowStart:
			return 30 * time.Second // These appear briefly while an update waits for capacity, or an agent restarts.
		case api.KindNodeDisconnected:
			return time.Minute
		case "fsync", "memory", "clock", "server-network":
			return 90 * time.Second // Wait for the next round of checks to confirm it.
		}
		return 0
	}
	switch p.Kind {
	case api.KindBackupFailed, api.KindBackupGap, api.KindStartedEmpty, api.KindDiskLow:
		return 0
	case api.KindSpareCopy:
		return 10 * time.Second // A restore briefly leaves a spare copy.
	case api.KindServerDown:
		return 45 * time.Second // Its node is marked as down before that, and then they are one problem.
	case api.KindRestarted, api.KindSlowStart, api.KindWaiting, api.KindRefused, api.KindRunMissed,
		api.KindHeartbeat, api.KindMixedImages:
		return 15 * time.Minute
	case api.KindCrowded:
		return time.Hour // A round of reboots moves instances several times.
	}
	return time.Minute
}

// isDue reports whether a problem or one of its consequences has lasted long enough to be announced.
func isDue(p *api.Problem, now time.Time) bool {
	hasLasted := func(p api.Problem) bool { return !p.Planned && now.Sub(p.Since) >= announceDelay(&p) }
	age := now.Sub(p.Since)
	switch {
	case p.Planned, p.Kind == api.KindNodeDisconnected && age < reconnectTime:
		return false
	case len(p.Sites) > 0 && age >= maxSiteDelay:
		return true
	}
	return hasLasted(*p) || slices.ContainsFunc(p.Consequences, hasLasted)
}

// announcer compares the problems with what one webhook has been told, which is in the state. Its own fields only
// delay messages, so a new leader can start without them. It is not safe for concurrent use.
type announcer struct {
	webhook     Webhook
	causes      map[string]explanation // by the ID of a consequence
	absences    map[string]time.Time   // by ID: since when a flapping problem has been away
	worsened    map[string]period      // by ID: when a job's problem has been worse than its last message says
	burstFullAt map[string]time.Time   // by source: when it may send a full burst again
}

// period includes both of its ends.
type period struct{ first, last time.Time }

// explanation is the cause that a problem last had.
type explanation struct {
	cause string
	kind  string // of the consequence
	at    time.Time
}

func newAnnouncer(w Webhook) *announcer {
	return &announcer{webhook: w, causes: map[string]explanation{}, absences: map[string]time.Time{},
		worsened: map[string]period{}, burstFullAt: map[string]time.Time{}}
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
	isMachine := p.Object == api.ProblemNode || p.Object == api.ProblemServer
	affectsJobs := p.Job != "" || len(p.Sites) > 0
	return !isMachine || affectsJobs || slices.ContainsFunc(p.Consequences, w.concerns)
}

// news is a problem that needs a message, along with its record after that message.
type news struct {
	problem api.Problem
	record  model.ProblemRecord
}

// next returns the change that brings the webhook up to date, or nil. The caller must commit it.
func (a *announcer) next(s *fsm.Snapshot, list []api.Problem, lasts func(id string) bool,
	now time.Time) *fsm.RecordProblems {
	list, recovering := a.withoutRecovering(list, now)
	if len(backlog(s, a.webhook.Name)) >= maxBacklog {
		return nil
	}
	change := &fsm.RecordProblems{Receiver: a.webhook.Name}
	opened := a.opened(s, change, list, now)
	ended := a.ended(s, change, func(id string) bool { return lasts(id) || recovering[id] }, now)
	a.send(change, opened, now)
	a.send(change, ended, now)
	if len(change.Put)+len(change.Delete) == 0 {
		return nil
	}
	return change
}

// opened returns the problems that are new or have become worse. It also updates change: it records the facts that need
// no message.
func (a *announcer) opened(s *fsm.Snapshot, change *fsm.RecordProblems, list []api.Problem,
	now time.Time) (opened []news) {
	isOpenError := func(id string) bool {
		r := s.ProblemRecord(a.webhook.Name, id)
		return r != nil && !r.Ended && r.Severity == api.SeverityError
	}
	// A short pause doesn't begin the delay again, or a site that keeps going down would never be reported.
	maps.DeleteFunc(a.worsened, func(_ string, w period) bool { return now.Sub(w.last) > causeDelay })
	for _, p := range list {
		if !a.webhook.concerns(p) || !isDue(&p, now) {
			continue
		}
		old := s.ProblemRecord(a.webhook.Name, p.ID)
		r, isNews := recordAfter(old, &p, isOpenError, now)
		if !isNews {
			if len(r.Told) != len(old.Told) && len(change.Put) < maxListed {
				change.Put = append(change.Put, r)
			}
			continue
		}
		if p.Object == api.ProblemJob && old != nil && !old.Ended {
			since := cmp.Or(a.worsened[p.ID].first, now)
			a.worsened[p.ID] = period{since, now}
			if lasted := now.Sub(since); lasted < causeDelay || (lasted < aftermath && a.hasNewCause(&p, since, list)) {
				continue
			}
		}
		opened = append(opened, news{p, r})
	}
	return opened
}

// hasNewCause reports whether a job's problem became worse along with a newer problem, which has a message of its own.
// Sending the old one again would point at the wrong cause. A machine counts even if Cube knows of no link to the job,
// because most apps don't declare what they depend on. As that is a guess, it only holds a message back for a while.
// If Cube knows the link, the sites are listed under the cause, and the old problem is no worse.
func (a *announcer) hasNewCause(p *api.Problem, worsened time.Time, list []api.Problem) bool {
	return slices.ContainsFunc(list, func(other api.Problem) bool {
		isNew := other.Since.After(p.Since) && worsened.Sub(other.Since) <= causeWindow
		if !isNew || other.Planned || !a.webhook.concerns(other) {
			return false
		}
		switch other.Kind {
		case api.KindNodeDisconnected: // It is about to be down, or to come back.
			return true
		case api.KindNodeDown, api.KindNodeUnhealthy, api.KindDiskFull:
			return other.Severity == api.SeverityError
		}
		return other.Job == p.Job && other.Severity == api.SeverityError
	})
}

// withoutRecovering leaves out the problems that have just lost their cause, and returns the IDs of those causes.
func (a *announcer) withoutRecovering(list []api.Problem, now time.Time) (rest []api.Problem, causes map[string]bool) {
	maps.DeleteFunc(a.causes, func(_ string, e explanation) bool { return now.Sub(e.at) >= recoveryTime })
	causes = map[string]bool{}
	for _, p := range list {
		fails := p.Kind == api.KindCrashing || p.Kind == api.KindOutOfMemory || p.Kind == api.KindCannotStart
		e, hadCause := a.causes[p.ID]
		newFailure := fails && e.kind != p.Kind
		if hadCause && !newFailure {
			causes[e.cause] = true
			for _, c := range p.Consequences { // An edge may only now have seen enough failed requests.
				a.causes[c.ID] = explanation{e.cause, c.Kind, e.at}
			}
			continue
		}
		rest = append(rest, p)
		if !p.Planned && !isDue(&p, now) { // Don't hide consequences behind a cause that isn't announced yet.
			continue
		}
		for _, c := range p.Consequences {
			a.causes[c.ID] = explanation{p.ID, c.Kind, now}
		}
	}
	return rest, causes
}

// factsOf returns the facts about an open problem that need a message if they are new. Consequences only need one
// once the aftermath is over. For a job's problem, only one kind counts: a site that suffered is now down altogether.
func factsOf(p *api.Problem) (urgent, consequences []string) {
	const maxConsequences = 100 // limits the size of a record
	if p.Severity == api.SeverityError {
		urgent = append(slices.Clone(p.Sites), "severity error")
		if p.Object != api.ProblemJob { // For a job, a change from out of memory to crashing, say, is no worse.
			urgent = append(urgent, "kind "+p.Kind)
		}
	}
	if p.Object == api.ProblemJob && p.Kind == api.KindUnhealthy {
		urgent = append(urgent, "kind "+p.Kind) // Unlike a crash, a hang lasts until somebody acts.
	}
	if p.Object == api.ProblemJob {
		for _, site := range p.Sites[:min(p.SitesDown, len(p.Sites))] {
			consequences = append(consequences, "down "+site)
		}
		return urgent, consequences
	}
	for _, c := range p.Consequences {
		if c.Severity == api.SeverityError && len(consequences) < maxConsequences {
			consequences = append(consequences, c.ID)
		}
	}
	return urgent, consequences
}

func setOf(lists ...[]string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(lists...))))
}

// recordAfter returns an open problem's next record, and whether it is new or has become worse. old may be nil.
// isOpenError reports whether a problem has been announced as an error of its own.
func recordAfter(old *model.ProblemRecord, p *api.Problem, isOpenError func(id string) bool,
	now time.Time) (r model.ProblemRecord, isNews bool) {
	urgent, consequences := factsOf(p)
	r = model.RecordOf(p)
	r.Summary = p.Summary
	r.Severity = p.Severity
	r.Told = setOf(urgent, consequences)
	r.ToldAt = now.UTC()
	if old == nil {
		return r, true
	}
	if old.Ended {
		r.Returns = old.Returns + 1
		return r, true
	}
	isNew := func(fact string) bool { return !slices.Contains(old.Told, fact) }
	isUnheard := func(id string) bool { return isNew(id) && !isOpenError(id) }
	isLate := now.Sub(old.ToldAt) >= aftermath
	told := setOf(r.Told, old.Told)
	if p.Kind == api.KindNodeDown && now.Sub(old.ToldAt) >= calmTime {
		// A node can be down for weeks. Forget the facts that no longer hold, so that they are announced if they
		// return.
		told = r.Told
	}
	hasLateConsequence := isLate && slices.ContainsFunc(consequences, isUnheard)
	isNews = slices.ContainsFunc(urgent, isNew) || hasLateConsequence
	if !isNews {
		r = *old
	}
	r.Told = told
	r.Since = old.Since
	r.Returns = old.Returns
	return r, isNews
}

// ended returns the announced problems that are over. It also updates change: it deletes expired records, and counts
// each return of a flapping problem.
func (a *announcer) ended(s *fsm.Snapshot, change *fsm.RecordProblems, lasts func(id string) bool,
	now time.Time) (ended []news) {
	for _, old := range s.ProblemRecords() {
		if old.Receiver != a.webhook.Name {
			continue
		}
		r := *old
		away, wasAway := a.absences[r.ID]
		switch {
		case r.Ended:
			if now.Sub(r.ToldAt) >= flapMemory {
				change.Delete = append(change.Delete, r.ID)
			}
		case lasts(r.ID):
			if wasAway {
				delete(a.absences, r.ID)
				r.Returns++
				change.Put = append(change.Put, r)
			}
		case r.Returns >= flapLimit && !wasAway:
			a.absences[r.ID] = now
		case r.Returns < flapLimit || now.Sub(away) >= calmTime:
			r.Ended = true
			r.Told = nil
			r.ToldAt = now.UTC()
			p := api.Problem{Kind: r.Kind, Object: r.Object, Name: r.Name, Summary: r.Summary, Since: r.Since}
			isOfNode := r.Object == api.ProblemNode && r.NodeID != ""
			if isOfNode && s.Node(r.NodeID) == nil {
				p.Reason = wording.NodeRemoved
			}
			ended = append(ended, news{p, r})
		}
	}
	return ended
}

// source returns the key of the rate limit that the message counts toward. Each namespace and severity has its own
// limit. So a namespace can't delay the messages about other namespaces or machines, and a warning can't delay an
// error.
func (n *news) source() string {
	if n.record.Ended {
		return stateResolved
	}
	return string(n.record.Severity) + "/" + string(api.RootNamespace(n.record.Namespace))
}

// send adds messages about problems that have all opened, or all ended. It skips the problems whose source has
// used up its burst. A later call to next finds them again.
func (a *announcer) send(change *fsm.RecordProblems, all []news, now time.Time) {
	maps.DeleteFunc(a.burstFullAt, func(_ string, at time.Time) bool { return !at.After(now) })
	burstUsedUp := func(n news) bool { return a.burstFullAt[n.source()].Sub(now) > (burst-1)*stormInterval }
	all = slices.DeleteFunc(all, burstUsedUp)
	all = all[:min(len(all), maxListed)]
	var problems []api.Problem
	var records []model.ProblemRecord
	counts := map[string]int{} // by source
	for _, n := range all {
		problems = append(problems, n.problem)
		records = append(records, n.record)
		counts[n.source()]++
	}
	inStorm := false
	for source, n := range counts {
		// Each problem adds stormInterval to the time until its source has a full burst again.
		debt := max(0, a.burstFullAt[source].Sub(now)) + time.Duration(n)*stormInterval
		inStorm = inStorm || debt > burst*stormInterval
		a.burstFullAt[source] = now.Add(min(debt, burst*stormInterval))
	}
	change.Put = append(change.Put, records...)
	switch {
	case len(all) <= maxSingles && !inStorm:
		for i, n := range all {
			change.Messages = append(change.Messages, problemMessage(a.text(&n, now), records[i:i+1]))
		}
	case records[0].Ended:
		change.Messages = append(change.Messages, problemMessage(wording.ProblemsEnded(problems), records))
	default:
		change.Messages = append(change.Messages, problemMessage(wording.ProblemsOpened(problems), records))
	}
	for _, r := range records {
		delete(a.absences, r.ID)
	}
}

func (a *announcer) text(n *news, now time.Time) string {
	flaps := n.record.Returns >= flapLimit
	switch {
	case n.record.Ended && flaps:
		return wording.ProblemEnded(&n.problem, a.absences[n.record.ID], n.record.Returns)
	case n.record.Ended:
		return wording.ProblemEnded(&n.problem, now, 0)
	case flaps:
		return wording.ProblemOpened(&n.problem) + "\n" + wording.Flapping(calmTime)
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
