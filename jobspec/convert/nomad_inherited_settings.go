package convert

import (
	"maps"
	"slices"
	"strings"

	"cube/api"
)

// inherited holds the settings that a task inherits from its group and job.
type inherited struct {
	placement []*node // constraints, affinities and spreads, which accumulate
	// blocks holds policies such as "restart" and "update". The innermost definition takes precedence.
	blocks []*node
	meta   []pair
}

// override replaces the inherited block of the same type with n. Empty blocks are ignored.
func (in *inherited) override(n *node) {
	if n == nil {
		return
	}
	if n.isBlock && len(n.children) == 0 {
		return
	}
	in.blocks = append(slices.DeleteFunc(slices.Clone(in.blocks), func(o *node) bool { return o.key == n.key }), n)
}

// policies returns the keys to copy for each policy block, in the format accepted by reader.copy.
//
// Nomad uses a constant restart delay, while Cube doubles the delay each time. Setting max_delay to the same value as
// delay keeps it constant.
func policies() map[string]string {
	return map[string]string{
		"restart":    "attempts interval delay delay=max_delay mode -render_templates",
		"update":     "max_parallel min_healthy_time healthy_deadline progress_deadline canary auto_promote auto_revert -stagger",
		"reschedule": "unlimited attempts interval delay delay_function max_delay",
		"migrate":    "max_parallel min_healthy_time healthy_deadline -health_check",
		"disconnect": "lost_after stop_on_client_after -replace -reconcile",
	}
}

// inherit reads the settings in a job, group or task block and merges them with the inherited settings.
func (r *reader) inherit(from inherited) inherited {
	out := inherited{slices.Clone(from.placement), from.blocks, slices.Clone(from.meta)}
	r.each("constraint", func(c *reader) { out.addPlacement(c.readCondition("constraint", "")) })
	r.each("affinity", func(c *reader) { out.addPlacement(c.readCondition("affinity", "weight")) })
	r.each("spread", func(c *reader) { out.addPlacement(c.readSpread()) })
	old := &node{key: "disconnect", origin: r.line, isBlock: true, what: r.path} // legacy attributes
	r.copy(old, "max_client_disconnect=lost_after stop_after_client_disconnect=stop_on_client_after")
	noReplace, _ := r.constant("prevent_reschedule_on_lost")
	r.disableReplace(old, noReplace == "true", "prevent_reschedule_on_lost")
	out.override(old)
	for _, kind := range slices.Sorted(maps.Keys(policies())) {
		r.each(kind, func(c *reader) {
			block := &node{key: kind, origin: c.line, isBlock: true, what: c.path}
			c.copy(block, policies()[kind])
			c.finishPolicy(block)
			out.override(block)
		})
	}
	out.override(r.copyAs("max_run_duration", &node{isBlock: true}, "max_run_duration"))
	slices.SortFunc(out.blocks, func(a, b *node) int { return strings.Compare(a.key, b.key) })
	return out
}

func (in *inherited) addPlacement(n *node) {
	if len(n.children) > 0 {
		in.placement = append(in.placement, n)
	}
}

// finishPolicy converts settings that have a different form in Cube.
func (r *reader) finishPolicy(out *node) {
	switch out.key {
	case "restart":
		if out.find("mode") == nil && out.find("attempts") != nil {
			out.attr("mode", `"fail"`, r.line) // Nomad's default
		}
	case "update":
		if v, ok := r.constant("health_check"); ok && v != "checks" {
			r.drop(r.line, r.path+".health_check",
				"Cube always uses health checks if the task has any", "")
		}
	case "reschedule":
		if out.text("unlimited") == "true" { // Nomad ignores "attempts" and "interval" if rescheduling is unlimited.
			out.remove(map[*node]bool{out.find("attempts"): true, out.find("interval"): true})
		} else {
			out.remove(map[*node]bool{out.find("unlimited"): true})
		}
	case "disconnect":
		replace, _ := r.constant("replace")
		r.disableReplace(out, replace == "false", "replace")
		keep, _ := r.constant("reconcile")
		mayBeReplaced := replace != "false" && !r.everyNode
		if out.find("lost_after") == nil || !mayBeReplaced {
			return // There is nothing to reconcile.
		}
		if slices.Contains(api.ReconcileModes(), keep) {
			out.attr("reconcile", quote(keep), r.line)
		} else {
			r.warn(r.line, r.path, "after a reconnect, Cube keeps the original instance if it is healthy",
				`to change this, set reconcile = "keep_replacement" or "longest_running"`)
		}
	}
}

// disableReplace adds "replace = false" to the block if noReplace is true, so that disconnected instances are not
// replaced until they are marked lost. The setting requires lost_after and is dropped if lost_after is not set.
func (r *reader) disableReplace(out *node, noReplace bool, key string) {
	if !noReplace || r.everyNode {
		return
	}
	if out.find("lost_after") == nil {
		r.drop(r.line, r.path+"."+key, "Cube replaces instances as soon as their node goes down",
			"set lost_after to delay the replacement")
		return
	}
	out.attr("replace", "false", r.line)
}
