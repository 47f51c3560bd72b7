package wording

import (
	"fmt"
	"strings"

	"cube/api"
)

// ScalePolicy describes a policy and the limits that currently apply, such as "2 to 20 instances, CPU target 60%".
func ScalePolicy(s *api.Scale, limits api.ScaleSchedule) string {
	size := fmt.Sprintf("%d to %d instances", limits.Min, limits.Max)
	if limits.Min == limits.Max {
		size = count(limits.Min, "instance")
	}
	if limits.Cron != "" {
		size += fmt.Sprintf(" (at %q)", limits.Cron)
	}
	parts := []string{size}
	if s.CPU > 0 {
		parts = append(parts, fmt.Sprintf("CPU target %v%%", s.CPU))
	}
	if s.Memory > 0 {
		parts = append(parts, fmt.Sprintf("memory target %v%%", s.Memory))
	}
	if s.Requests > 0 {
		parts = append(parts, "target of "+count(s.Requests, "request")+" per instance")
	}
	return strings.Join(parts, ", ")
}

// MaximumWarning returns a warning if a task would not fit when scaled to its maximum count, and "" otherwise. The
// forecast t must be for the maximum count.
func MaximumWarning(t *api.TaskForecast) string {
	e := t.Explanation
	if e == nil || e.Placed >= e.Wanted {
		return ""
	}
	limit := "the cluster"
	if e.OverQuota() {
		limit = "the namespace's quota"
	}
	return fmt.Sprintf("%s can scale up to %s, but %s only has room for %d", t.Task, count(t.Wanted, "instance"),
		limit, t.Wanted-(e.Wanted-e.Placed))
}

// scaleLimit describes one of a policy's limits. The arguments are the limit and the cron expression that set it.
func scaleLimit(name string) func(arguments) string {
	return func(a arguments) string {
		text := "the " + name + " is " + a.text(1)
		if cron := a.text(2); cron != "" {
			text += fmt.Sprintf(" (at %q)", cron)
		}
		return text
	}
}

func utilization(a arguments) string {
	text := a.text(1) + " at " + a.text(2) + "% of reserved"
	if period := a.text(4); period != "" {
		text += " for " + period
	}
	return text + " (target " + a.text(3) + "%)"
}

func requestsInFlight(a arguments) string {
	text := a.text(1) + " requests in flight"
	if a.text(1) == "1" {
		text = "1 request in flight"
	}
	if period := a.text(3); period != "" {
		text += " for " + period
	}
	return text + " (target " + a.text(2) + " per instance)"
}
