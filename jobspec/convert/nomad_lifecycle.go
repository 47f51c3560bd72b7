package convert

import (
	"slices"

	"github.com/hashicorp/hcl/v2/hclsyntax"
)

// lifecycle returns the hook and sidecar settings from a task's lifecycle block. hook is empty if there is no such
// block.
func lifecycle(b *hclsyntax.Block) (hook string, sidecar bool) {
	for _, l := range b.Body.Blocks {
		if l.Type == "lifecycle" {
			hook, _ = plainAttribute(l, "hook")
			sidecarAttr, _ := plainAttribute(l, "sidecar")
			return hook, sidecarAttr == "true" && hook != "poststop"
		}
	}
	return "", false
}

// partKind returns the block type for a lifecycle task: sidecar, prestart or poststop. It returns "" for other tasks.
func partKind(b *hclsyntax.Block) string {
	hook, sidecar := lifecycle(b)
	switch {
	case sidecar:
		return "sidecar"
	case hook == "prestart" || hook == "poststop":
		return hook
	}
	return ""
}

// usesContainers reports whether the task's driver supports sidecars and hooks.
func usesContainers(b *hclsyntax.Block) bool {
	driver, _ := plainAttribute(b, "driver")
	return driver == "docker" || driver == "podman"
}

// partsOf splits a group's tasks into regular tasks and those that become sidecars or hooks. Sidecars and hooks require
// exactly one main task, which must run in a container.
func partsOf(tasks []*hclsyntax.Block) (mains, parts []*hclsyntax.Block) {
	for _, b := range tasks {
		if partKind(b) != "" && usesContainers(b) && len(b.Labels) == 1 {
			parts = append(parts, b)
		} else {
			mains = append(mains, b)
		}
	}
	if main := mainTask(mains); main == nil || !usesContainers(main) {
		return tasks, nil
	}
	return mains, parts
}

// mainTask returns the task that has no lifecycle block, or nil if there isn't exactly one.
func mainTask(tasks []*hclsyntax.Block) *hclsyntax.Block {
	var main *hclsyntax.Block
	for _, b := range tasks {
		if hook, _ := lifecycle(b); hook != "" {
			continue
		}
		if main != nil {
			return nil
		}
		main = b
	}
	return main
}

// readLifecycle handles lifecycle tasks that can't become a sidecar or hook. One-shot tasks get count = 0, because Cube
// would otherwise run them as services and keep restarting them. It returns false if the task must be dropped.
func (t *nomadTask) readLifecycle() bool {
	if t.group.part {
		t.each("lifecycle", func(r *reader) { r.skip("hook", "sidecar") })
		return true
	}
	ok := true
	t.each("lifecycle", func(r *reader) {
		hook, _ := r.constant("hook")
		sidecarAttr, _ := r.constant("sidecar")
		why := "a " + short(hook) + " hook requires a group with exactly one main task that uses docker"
		if hook != "prestart" && hook != "poststop" {
			why = "Cube does not support " + short(hook) + " hooks"
		}
		switch {
		case sidecarAttr == "true" && hook != "poststop":
			r.warn(r.line, r.path, "converted to an independent task", "")
		case t.everyNode: // System jobs have no count, so the task can't be disabled and must be dropped.
			ok = false
			r.drop(r.line, t.path, why, "run it manually")
		default:
			count := t.out.attr("count", "0", r.line)
			t.annotate(count, r.line, r.path, "the task is disabled: "+why, "run it manually, or set count")
		}
	})
	return ok
}

// readPart converts a lifecycle task to a sidecar or hook on the main task. It first converts block b as a regular
// task, then copies over the supported settings.
func (n *nomad) readPart(b *hclsyntax.Block, g *group, main *nomadTask, taken nameSet) {
	t := n.readTask(b, &group{name: g.name, ports: g.ports, claims: g.claims, part: true}, inherited{})
	if t == nil {
		return
	}
	n.job.remove(map[*node]bool{t.out: true})
	kind := partKind(b)
	out := main.out.block(kind, taken.unique(dnsLabel(b.Labels[0], kind)), t.line).named(t.path)
	out.notes = t.out.notes
	if hook, _ := lifecycle(b); hook == "prestart" && kind == "sidecar" {
		t.warn(t.line, t.path+".lifecycle", "sidecars start after the main task, not before it",
			"make the task wait for the sidecar")
	}
	for _, c := range t.out.children {
		switch c.key {
		case "image", "command", "args", "env", "user", "work_dir":
			out.children = append(out.children, c)
		case "resources":
			t.dropKeys(c, "device")
			out.children = append(out.children, c)
		case "config":
			if kind == "sidecar" {
				t.dropKeys(c, "hostname", "extra_hosts")
			}
			if len(c.children) > 0 {
				out.children = append(out.children, c)
			}
		case "volume":
			if name := main.shareVolume(c); name != "" {
				out.item("volumes", quote(name), t.line)
			} else {
				t.drop(c.origin, t.path+".volume_mount",
					"sidecars and hooks must mount volumes at the same path as the task", "")
			}
		case "port": // Move the port to the main task, unless that task already inherited the port from the group.
			if main.port(c.label) == nil {
				main.out.children = append(main.out.children, c)
			}
		case "check":
			main.out.children = append(main.out.children, c)
		default:
			t.drop(c.origin, t.path+"."+c.key, "sidecars and hooks inherit this setting from their task", "")
		}
	}
}

// dropKeys removes keys that are not allowed in a sidecar or hook.
func (t *nomadTask) dropKeys(n *node, keys ...string) {
	n.children = slices.DeleteFunc(n.children, func(c *node) bool {
		gone := slices.Contains(keys, c.key)
		if gone {
			t.drop(c.origin, t.path+"."+n.key+"."+c.key, "only supported for the main task", "")
		}
		return gone
	})
}

// shareVolume adds a volume used by a sidecar or hook to the main task, if necessary. It returns the volume name, or ""
// if the volume conflicts with one of the task's own mounts.
func (t *nomadTask) shareVolume(v *node) string {
	for _, have := range t.out.children {
		if have.key != "volume" {
			continue
		}
		source := have.text("source") == v.text("source") && have.label == v.label
		destination := have.text("destination") == v.text("destination")
		switch {
		case source && destination:
			return have.label
		case source || destination:
			return ""
		}
	}
	t.out.children = append(t.out.children, v)
	return v.label
}
