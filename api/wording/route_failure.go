package wording

import (
	"fmt"
	"slices"
	"strings"

	"cube/api"
	"cube/api/brief"
)

// RouteFailure says what the visitors of a failing route get, and why.
func RouteFailure(f api.RouteFailure) string {
	rounded := (f.Percent + 2) / 5 * 5 // to the nearest multiple of 5
	share := fmt.Sprintf("about %d%% of requests", min(95, rounded))
	if f.Percent == 100 {
		share = "all requests"
	}
	switch f.Cause {
	case api.OutcomeError:
		return share + " get a server error (5xx) from the program"
	case api.OutcomeUnreachable:
		return share + " to edge " + f.Edge + " fail, because it can't connect to any instance"
	case api.OutcomeEdgeRefused:
		return share + " to edge " + f.Edge + " are refused there"
	case api.OutcomeNoInstance:
		return share + " fail, because no instance is healthy"
	case api.OutcomeNoEdge:
		return "requests probably fail, because every edge node is down"
	}
	return share + " get no answer from the program"
}

func routeFailingPhrase(a arguments) string {
	return a.text(1) + " is failing: " +
		RouteFailure(api.RouteFailure{Cause: api.RequestOutcome(a.text(2)), Percent: a.number(3), Edge: a.text(4)})
}

// RouteFailureProblem describes a job's failing routes, of which there must be at least one.
func RouteFailureProblem(job string, failures []api.RouteFailure) api.Problem {
	var names []string
	worst := failures[0]
	for _, f := range failures {
		names = append(names, f.Route)
		if f.Percent > worst.Percent {
			worst = f
		}
	}
	hint := "The program's output usually shows the cause: run 'cube task logs " + job + "'."
	switch worst.Cause {
	case api.OutcomeUnreachable:
		hint = "Check that the program listens on its port, and run 'cube operator doctor' to check the nodes."
	case api.OutcomeEdgeRefused:
		hint = "Run 'cube route', and read the edge's log on " + worst.Edge + "."
	case api.OutcomeNoInstance:
		hint = "To see why, run 'cube task explain " + job + "'."
	case api.OutcomeNoEdge:
		hint = "Bring " + worst.Edge + " back, or run 'cube node edge NODE' and point your DNS records to that node."
	}
	if worst.Percent < 100 { // The edges watch for a while before they believe a recovery.
		hint += " After a fix, this problem stays for up to a minute."
	}
	return jobProblem(api.KindRouteFailing, job, "Requests to "+brief.List(names, 2)+" are failing",
		"At "+worst.Route+", "+RouteFailure(worst), hint)
}

// Sites are those that suffer from one problem. Lacking has the sites whose own task runs, but depends on one that is
// down.
type Sites struct {
	Down, Lacking, Failing []string
	Worst                  api.RouteFailure // of those that are down or failing
}

// WithImpact adds what the visitors of the sites get. If a job's problem takes a site down, that becomes its headline:
// "2 of 2 instances restarted" doesn't sound like an outage.
func WithImpact(p api.Problem, s Sites) api.Problem {
	p.Visitors = visitorsGet(s)
	if p.Kind == api.KindRouteFailing { // Its summary says so already.
		return p
	}
	if p.Object == api.ProblemJob && len(s.Down) > 0 {
		verb := " are down ("
		if len(s.Down) == 1 {
			verb = " is down ("
		}
		p.Summary = brief.List(s.Down, maxHeadlineSites) + verb + lowerFirst(p.Summary) + ")"
		if len(s.Down) <= maxHeadlineSites {
			s.Down = nil
		}
	}
	p.Impact = siteImpact(s.Down, s.Lacking, s.Failing)
	return p
}

const maxHeadlineSites = 2

func visitorsGet(s Sites) string {
	sites := brief.List(slices.Concat(s.Down, s.Failing, s.Lacking), maxMessageSites)
	cause := s.Worst.Cause
	switch {
	case cause == "":
		return "Requests to " + sites + " probably fail: a task that they need is down"
	case cause == api.OutcomeNoEdge:
		return "Requests to " + sites + " get no answer"
	case cause == api.OutcomeNoInstance && s.Worst.Percent == 100:
		return "Requests to " + sites + " are failing: visitors get error 503"
	}
	return "Requests to " + sites + " are failing: " + RouteFailure(s.Worst)
}

func siteImpact(down, lacking, failing []string) string {
	var sentences []string
	add := func(sites []string, one, several string) {
		if len(sites) == 1 {
			sentences = append(sentences, sites[0]+one)
		} else if len(sites) > 1 {
			sentences = append(sentences, brief.List(sites, 10)+several)
		}
	}
	add(down, " is down.", " are down.")
	add(lacking, " depends on a task that is down.", " depend on tasks that are down.")
	add(failing, " fails for some visitors.", " fail for some visitors.")
	return strings.Join(sentences, " ")
}
