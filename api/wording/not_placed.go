package wording

import (
	"fmt"
	"strings"
	"time"

	"cube/api"
	"cube/api/reason"
)

// Explanation returns one or two lines explaining why instances could not be placed, or nil if all were placed. The
// first line looks like this (wrapped for readability):
//
//	web: 2 of 6 instances not placed: not enough memory on 3 of 5 nodes
//	(512 MiB requested, 96 to 128 MiB free, most available on n2); 2 nodes are not ready (down)
//
// The second line contains reasons that do not depend on nodes. Future times are shown relative to the now argument. If
// that argument is zero, absolute times are shown instead.
func Explanation(e *api.Explanation, now time.Time) []string {
	missing, note := e.Wanted-e.Placed, Reason(e.Note)
	if e.Retry != nil {
		note = strings.TrimSuffix(Retry(e.Retry, now)+"; "+note, "; ")
	}
	if missing <= 0 && note == "" {
		return nil
	}
	head := e.Task
	// The note counts the failed instances itself. Wanted leaves out completed ones, so "5 of 5" would suggest that a
	// whole array has failed.
	onlyFailed := len(e.Filters) == 0 && e.Waiting == 0 && reason.Has(e.Note, reason.NotPlacedAgain)
	if missing > 0 && !onlyFailed {
		head = fmt.Sprintf("%s: %d of %s not placed", e.Task, missing, count(e.Wanted, "instance"))
	}
	if len(e.Filters) == 0 {
		if note != "" {
			head += ": " + note
		}
		return []string{head}
	}
	lines := []string{head + ": " + strings.Join(filterCounts(e), "; ")}
	if note != "" {
		lines = append(lines, e.Task+": "+note)
	}
	return lines
}

func filterCounts(e *api.Explanation) []string {
	reasons := make([]string, len(e.Filters))
	for i := range e.Filters {
		reasons[i] = filterCount(e, i)
	}
	return reasons
}

// Retry describes when a failed instance will be rescheduled, such as "web[2] failed: rescheduling in 28s (attempt 2 of
// 3)". If the now argument is zero, an absolute time is shown.
func Retry(r *api.Retry, now time.Time) string {
	when := "at " + r.At.UTC().Format(time.TimeOnly) + " UTC"
	if left := r.At.Sub(now).Round(time.Second); !now.IsZero() {
		when = "now"
		if left > 0 {
			when = "in " + left.String()
		}
	}
	attempt := fmt.Sprintf("attempt %d", r.Attempt)
	if r.Attempts > 0 {
		attempt += fmt.Sprintf(" of %d", r.Attempts)
	}
	text := fmt.Sprintf("%s failed: rescheduling %s (%s)", r.Instance, when, attempt)
	if r.More > 0 {
		text += fmt.Sprintf(", and %d more later", r.More)
	}
	return text
}

// filterCount describes how many nodes filter i excluded and why. For the first filter, the text includes the total
// number of nodes.
func filterCount(e *api.Explanation, i int) string {
	f := &e.Filters[i]
	nodes, one := count(f.Nodes, "node"), f.Nodes == 1
	if i == 0 {
		nodes = nodesOutOf(f.Nodes, e.Nodes)
	}
	are, do, have := " are ", " do not ", " have "
	if one {
		are = " is "
		do = " does not "
		have = " has "
	}
	seen := Seen(&f.FilterResult)
	switch f.Kind {
	case api.FilterReady:
		return nodes + are + "not ready (" + seen + ")"
	case api.FilterDatacenter:
		return fmt.Sprintf("%s%sin another datacenter (%s, not %s)", nodes, are, seen, Wanted(&f.FilterResult))
	case api.FilterDriver, api.FilterImage:
		return fmt.Sprintf("%s is not available on %s (%s)", Filter(f.Filter), nodes, seen)
	case api.FilterConstraint:
		return fmt.Sprintf("%s%smeet constraint %s (found: %s)", nodes, do, f.Name, seen)
	case api.FilterAllow:
		return nodes + " " + cannotEnforceAllow
	case api.FilterPreviewRoom:
		return nodes + have + tooFullForPreviews
	case api.FilterDistinctHosts:
		return nodes + " already" + have + "an instance (distinct_hosts)"
	case api.FilterPort:
		return fmt.Sprintf("port %s is in use on %s (%s)", f.Name, nodes, seen)
	case api.FilterDevice:
		return fmt.Sprintf(
			"no suitable %s on %s (%s requested, found: %s)",
			f.Name,
			nodes,
			Wanted(&f.FilterResult),
			seen,
		)
	case api.FilterChosen:
		return "the run must go to node " + f.Name
	case api.FilterTogether:
		return "the whole job can't run on " + nodes + " (" + seen + ")"
	case api.FilterVolumeData, api.FilterHostPath:
		return nodes + are + "ruled out (" + seen + ")"
	case api.FilterWriteLock:
		return seen
	case api.FilterVolume, api.FilterShared:
		return fmt.Sprintf("%s on %s", seen, nodes)
	case api.FilterFreeVolume:
		return fmt.Sprintf("volume %s is in use on %s (%s)", f.Name, nodes, seen)
	case api.FilterQuota:
		return failure(f.Filter, "", seen)
	case api.FilterOther:
		return nodes + are + "excluded for other reasons"
	}
	return fmt.Sprintf("not enough %s on %s (%s)", resource(f.Filter), nodes, amounts(e, i))
}

// amounts compares what a task requests with what the nodes that filter i excluded have left.
func amounts(e *api.Explanation, i int) string {
	f := &e.Filters[i]
	text := fmt.Sprintf("%s requested, %s", Wanted(&f.FilterResult), Seen(&f.FilterResult))
	if f.Nodes != 1 && e.Nearest != nil && e.Nearest.Filter == f.Filter {
		text += ", most available on " + e.Nearest.Node
	}
	return text
}

const cannotEnforceAllow = `can't enforce a port's "allow" (it needs root, a local Docker that runs as root, nftables and br_netfilter)`

func nodesOutOf(n, total int) string {
	switch {
	case total == 1:
		return "the only node"
	case n == total && total == 2:
		return "both nodes"
	case n == total:
		return fmt.Sprintf("all %d nodes", total)
	}
	return fmt.Sprintf("%d of %d nodes", n, total)
}

// failure explains why a filter excludes a node, given descriptions of what the task needs and what the node has.
func failure(f api.Filter, wanted, seen string) string {
	switch f.Kind {
	case api.FilterReady:
		return "not ready (" + seen + ")"
	case api.FilterDatacenter:
		return fmt.Sprintf("in another datacenter (%s, not %s)", seen, wanted)
	case api.FilterDriver, api.FilterImage:
		return fmt.Sprintf("%s is not available (%s)", Filter(f), seen)
	case api.FilterConstraint:
		return fmt.Sprintf("does not meet constraint %s (found: %s)", f.Name, seen)
	case api.FilterAllow:
		return cannotEnforceAllow
	case api.FilterPreviewRoom:
		return "has " + tooFullForPreviews
	case api.FilterDistinctHosts:
		return "already has an instance (distinct_hosts)"
	case api.FilterPort:
		return fmt.Sprintf("port %s is in use (%s)", f.Name, seen)
	case api.FilterDevice:
		return fmt.Sprintf("no suitable %s (%s requested, found: %s)", f.Name, wanted, seen)
	case api.FilterChosen:
		return "the run must go to node " + f.Name
	case api.FilterTogether:
		return "can't take the whole job (" + seen + ")"
	case api.FilterVolume, api.FilterVolumeData, api.FilterHostPath, api.FilterShared, api.FilterWriteLock:
		return seen
	case api.FilterFreeVolume:
		return fmt.Sprintf("volume %s is in use (%s)", f.Name, seen)
	case api.FilterQuota:
		return fmt.Sprintf("not enough quota in namespace %s (%s)", f.Name, seen)
	case api.FilterOther:
		return "excluded for other reasons"
	}
	return fmt.Sprintf("not enough %s (%s requested, %s)", resource(f), wanted, seen)
}

func count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
