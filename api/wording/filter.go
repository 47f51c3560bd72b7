package wording

import (
	"fmt"
	"strings"
	"time"

	"cube/api"
	"cube/api/reason"
)

// resource returns the name of the resource that f checks.
func resource(f api.Filter) string {
	switch f.Kind {
	case api.FilterCPU:
		return "CPU"
	case api.FilterFreeDevice:
		return "free " + f.Name
	}
	return string(f.Kind)
}

// Filter returns the name of a filter, such as "constraint attr.class = edge", "port 80" or "memory".
func Filter(f api.Filter) string {
	kind := string(f.Kind)
	switch f.Kind {
	case api.FilterDistinctHosts:
		return "constraint " + kind
	case api.FilterOther:
		return "other filters"
	}
	return strings.TrimSuffix(kind+" "+f.Name, " ")
}

// Wanted formats the value that a filter requires, such as "256 MiB" or "dc1".
func Wanted(f *api.FilterResult) string { return wanted(f.Kind, list(f.Wanted), f.Need) }

func wanted(kind api.FilterKind, value string, need int64) string {
	switch {
	case kind.Numeric():
		return formatAmount(kind, need)
	case value != "":
		return value
	}
	switch kind {
	case api.FilterReady:
		return "ready"
	case api.FilterDriver:
		return "healthy"
	case api.FilterDistinctHosts:
		return "no instance"
	case api.FilterPort:
		return "free"
	}
	return "available"
}

// Seen formats the values found on the nodes, such as "96 to 128 MiB free".
func Seen(f *api.FilterResult) string { return seen(f.Kind, list(f.Seen), f.Least, f.Most) }

func seen(kind api.FilterKind, values string, least, most int64) string {
	switch {
	case kind == api.FilterDistinctHosts:
		return "has an instance"
	case kind == api.FilterPreviewRoom:
		return "an almost full disk"
	case kind == api.FilterAllow:
		return "not available"
	case !kind.Numeric():
		return values
	case least == most:
		return formatAmount(kind, least) + " free"
	}
	low, high := formatAmount(kind, least), formatAmount(kind, most)
	if number, unit, _ := strings.Cut(low, " "); strings.HasSuffix(high, " "+unit) {
		low = number // Print the unit only once, as in "96 to 128 MiB".
	}
	return low + " to " + high + " free"
}

// list joins the parts of a reason with commas.
func list(r api.Reason) string {
	var values []string
	for _, p := range reason.Parts(r) {
		values = append(values, partText(p, reason.MaxDepth))
	}
	return strings.Join(values, ", ")
}

func formatAmount(kind api.FilterKind, n int64) string {
	switch kind {
	case api.FilterCPU:
		return api.FormatCPU(n)
	case api.FilterMemory, api.FilterDisk:
		return api.FormatMiB(n)
	}
	return fmt.Sprint(n)
}

// Failure describes why a node cannot run an instance, such as "not ready for 3s (down)". If now is
// zero, the duration is left out.
func Failure(f *api.FilterFailure, now time.Time) string {
	durationKnown := !f.Since.IsZero() && !now.IsZero()
	if f.Kind == api.FilterReady && durationKnown {
		return "not ready for " + now.Sub(f.Since).Round(time.Second).String() + " (" + Seen(&f.FilterResult) + ")"
	}
	return failure(f.Filter, Wanted(&f.FilterResult), Seen(&f.FilterResult))
}
