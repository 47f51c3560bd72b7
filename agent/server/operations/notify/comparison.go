package notify

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"cube/api"
	"cube/api/problemkind"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/model"
)

// The facts in model.ProblemRecord.Told are the IDs of consequences, and these.
const (
	factError   = "severity error"
	factKind    = "kind "
	factSite    = "site "
	factDown    = "down "
	factCause   = "cause "
	factOutcome = "outcome "
	factVersion = "version " // only the latest
)

// comparison compares the problems of one moment with a webhook's records.
type comparison struct {
	*announcer
	*fsm.Snapshot
	now     time.Time
	change  *fsm.RecordProblems
	sites   siteStates
	away    map[string]time.Time // becomes announcer.absences
	awaited map[string]bool      // the sites of whose return a problem that goes on will tell
}

// factsOf returns what is news about a problem, and its consequences, which are only news if they come late.
func factsOf(p *api.Problem) (urgent, consequences []string) {
	const maxConsequences = 100 // limits the size of a record
	for _, site := range p.Sites {
		urgent = append(urgent, factSite+site)
	}
	if p.Severity == api.SeverityError {
		urgent = append(urgent, factError)
	}
	if p.Cause != "" {
		urgent = append(urgent, factCause+p.Cause)
	}
	if p.Object == api.ProblemJob { // Its kind changes with each step of a restart.
		for _, site := range p.Sites[:min(p.SitesDown, len(p.Sites))] {
			consequences = append(consequences, factDown+site)
		}
		return urgent, consequences
	}
	if p.Severity == api.SeverityError {
		urgent = append(urgent, factKind+p.Kind)
	}
	for _, c := range p.Consequences {
		if c.Severity == api.SeverityError && len(consequences) < maxConsequences {
			consequences = append(consequences, c.ID)
		}
	}
	return urgent, consequences
}

// compare returns the news about a problem in the list.
func (c *comparison) compare(p api.Problem) []news {
	old := c.ProblemRecord(c.webhook.Name, p.ID)
	if !c.webhook.concerns(p) || !isDue(&p, c.now) {
		if old != nil && !old.Ended {
			c.recordQuietly(&p, old, *old)
		}
		return nil
	}
	urgent, consequences := factsOf(&p)
	version := factVersion + fmt.Sprint(cmp.Or(c.Job(p.Job), &api.Job{}).Version)
	r := model.RecordOf(&p)
	r.Summary, r.Severity, r.ToldAt = p.Summary, p.Severity, c.now.UTC()
	r.Told = setOf(urgent, consequences, []string{version})
	if old == nil {
		return []news{{problem: p, record: r}}
	}
	isNew := func(fact string) bool { return !slices.Contains(old.Told, fact) }
	_, wasAway := c.absences[p.ID]
	isOther := isNew(version) || slices.ContainsFunc(urgent, isNew)
	if (old.Ended || wasAway) && !isOther {
		r.Returns = old.Returns + 1
	}
	if old.Ended || (wasAway && isOther) {
		return []news{{problem: p, record: r}}
	}

	isUnheard := func(id string) bool {
		own := c.ProblemRecord(c.webhook.Name, id)
		return isNew(id) && (own == nil || own.Ended || own.Severity != api.SeverityError)
	}
	isLate := c.now.Sub(old.ToldAt) >= problemkind.Long && slices.ContainsFunc(consequences, isUnheard)
	isOldVersion := func(fact string) bool { return strings.HasPrefix(fact, factVersion) }
	r.Told = setOf(r.Told, slices.DeleteFunc(slices.Clone(old.Told), isOldVersion))
	r.Since = old.Since
	r.Returns = max(r.Returns, old.Returns)
	if isLate || slices.ContainsFunc(urgent, isNew) {
		return []news{{problem: p, record: r}}
	}
	quiet := *old
	quiet.Told, quiet.Returns = r.Told, r.Returns
	c.recordQuietly(&p, old, quiet)
	return nil
}

// recordQuietly stores the next record of a problem that goes on, and is no worse. It tells of the sites that are back.
func (c *comparison) recordQuietly(p *api.Problem, old *model.ProblemRecord, r model.ProblemRecord) {
	over := c.sitesOver(old)
	r.Told = slices.DeleteFunc(slices.Clone(r.Told), func(fact string) bool {
		_, site, _ := strings.Cut(fact, " ")
		return slices.Contains(over, site)
	})
	// What a failover has lost goes out along with the return of the sites, if there are any.
	outcome := outcomeFact(p)
	hasOutcome := p.Outcome != "" && !slices.Contains(r.Told, outcome) && (len(over) > 0 || len(sitesOf(&r)) == 0)
	if hasOutcome {
		r.Told = setOf(r.Told, []string{outcome})
	}
	unchanged := slices.Equal(r.Told, old.Told) && r.Returns == old.Returns
	if unchanged || len(c.change.Put) >= maxListed {
		return
	}
	c.change.Put = append(c.change.Put, r)
	if back := slices.DeleteFunc(over, c.sites.isGone); len(back) > 0 || hasOutcome {
		c.change.Messages = append(c.change.Messages, problemMessage(wording.SitesRecovered(back, p), r))
	}
}

func outcomeFact(p *api.Problem) string {
	return fmt.Sprintf("%s%.8x", factOutcome, sha256.Sum256([]byte(p.Outcome)))
}

func setOf(lists ...[]string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(lists...))))
}

// sitesOf returns the sites that a record has told.
func sitesOf(r *model.ProblemRecord) (sites []string) {
	for _, fact := range r.Told {
		if site, ok := strings.CutPrefix(fact, factSite); ok {
			sites = append(sites, site)
		}
	}
	return sites
}

// sitesOver returns the sites of an open problem that have stopped suffering, from it and from any other.
func (c *comparison) sitesOver(r *model.ProblemRecord) (over []string) {
	for _, site := range sitesOf(r) {
		if c.sites.suffers(site) {
			continue
		}
		c.awaited[site] = true
		id := r.ID + " " + site
		c.away[id] = cmp.Or(c.absences[id], c.now)
		if c.now.Sub(c.away[id]) >= problemkind.Brief {
			over = append(over, site)
		}
	}
	return over
}

// calm returns how long a flapping problem must stay away to end. A site that is down again after that is news.
func calm(r *model.ProblemRecord) time.Duration {
	if len(sitesOf(r)) > 0 {
		return problemkind.Short
	}
	return problemkind.Long
}

// miss returns the news about a record whose problem isn't in the list by itself. It may still last, for example as a
// consequence. miss also deletes a record that has expired.
func (c *comparison) miss(r model.ProblemRecord, lasts bool) []news {
	if r.Ended {
		if c.now.Sub(r.ToldAt) >= time.Hour {
			c.change.Delete = append(c.change.Delete, r.ID)
		}
		return nil
	}
	sites := sitesOf(&r)
	// A site must stay in an open message until it is back.
	isOnlyWord := func(site string) bool { return c.sites.suffers(site) && !c.isToldByOther(site, r.ID) }
	if lasts || slices.ContainsFunc(sites, isOnlyWord) {
		if since, wasAway := c.absences[r.ID]; wasAway {
			c.away[r.ID] = since
		}
		return nil
	}
	c.away[r.ID] = cmp.Or(c.absences[r.ID], c.now)
	if r.Returns >= flapLimit && c.now.Sub(c.away[r.ID]) < calm(&r) {
		return nil
	}
	r.Ended = true
	r.ToldAt = c.now.UTC()
	p := api.Problem{Kind: r.Kind, Object: r.Object, Name: r.Name, Summary: r.Summary, Since: r.Since}
	var failing []string
	for _, site := range sites {
		if c.sites.suffers(site) {
			failing = append(failing, site)
		} else if !c.sites.isGone(site) && !c.awaited[site] {
			p.Sites = append(p.Sites, site)
		}
	}
	if r.Object == api.ProblemNode && r.NodeID != "" && c.Node(r.NodeID) == nil {
		p.Reason = wording.NodeRemoved
	}
	return []news{{p, r, c.away[r.ID], failing}}
}

// isToldByOther reports whether the problem from which a site now suffers has named it in a message.
func (c *comparison) isToldByOther(site, id string) bool {
	other := c.ProblemRecord(c.webhook.Name, c.sites.causes[site])
	return other != nil && other.ID != id && !other.Ended && slices.Contains(other.Told, factSite+site)
}

// siteStates says how the sites are.
type siteStates struct {
	causes map[string]string      // the IDs of the problems that list them
	served func() map[string]bool // for each site that should serve: whether it has a healthy instance
}

func newSiteStates(s *fsm.Snapshot, list []api.Problem) siteStates {
	causes := map[string]string{}
	for _, p := range list {
		for _, site := range p.Sites {
			causes[site] = p.ID
		}
	}
	return siteStates{causes, sync.OnceValue(func() map[string]bool {
		served := map[string]bool{}
		for j := range s.RoutedJobs() {
			healthy := map[string]bool{}
			for row := range s.JobRows(j.Name) {
				state, listed := row.EndpointState()
				healthy[row.Task] = healthy[row.Task] || (listed && state == model.EndpointHealthy)
			}
			for _, claim := range j.RouteClaims() {
				if s.ShouldServe(j.Name, claim.Name) {
					served[claim.Name] = healthy[claim.Task]
				}
			}
		}
		return served
	})}
}

// suffers is also true while a site has no problem, but no instance either, as during the start of a fix.
func (s siteStates) suffers(site string) bool {
	return s.causes[site] != "" || (!s.served()[site] && !s.isGone(site))
}

// isGone reports whether somebody has stopped the site, or removed it.
func (s siteStates) isGone(site string) bool {
	_, shouldServe := s.served()[site]
	return !shouldServe
}
