package convert

import (
	"slices"
	"strings"

	"github.com/hashicorp/hcl/v2/hclsyntax"

	"cube/api"
)

const validNames = "names must contain only lowercase letters, digits and hyphens"

func (n *nomad) readJob(b *hclsyntax.Block) {
	n.name = b.Labels[0]
	r := n.open(b, "job")
	if name, ok := r.constant("name"); ok {
		n.name = name
	}
	label := dnsLabel(n.name, "job")
	if label != n.name {
		n.warn(line(b), "job", "renamed to "+label, validNames)
	}
	n.job = n.draft.block("job", label, line(b)).named("job")
	if kind, ok := r.constant("type"); ok && kind != string(api.JobService) {
		n.everyNode = api.JobType(kind).EveryNode()
		n.job.attr("type", quote(kind), r.body.Attributes["type"].NameRange.Start.Line).named("job.type")
	}
	if a := r.attr("datacenters"); a != nil && !strings.Contains(string(a.Expr.Range().SliceBytes(n.src)), `"*"`) {
		r.copy(n.job, "datacenters")
	}
	if region, ok := r.constant("region"); ok && region != "global" {
		n.drop(r.line, "job.region", "Cube does not support regions", "run the job in that region's cluster")
	}
	if namespace, ok := r.constant("namespace"); ok && namespace != "default" {
		at, valid := r.body.Attributes["namespace"].NameRange.Start.Line, dnsLabel(namespace, "namespace")
		if valid != namespace {
			n.warn(at, "job.namespace", "renamed to "+valid, validNames)
		}
		n.job.attr("namespace", quote(valid), at).named("job.namespace")
	}
	r.copy(n.job, "priority -id -enabled -all_at_once -version")
	n.job.pairs("meta", r.pairs("meta"), r.line)
	r.each("periodic", n.readPeriodic)
	r.each("parameterized", n.readParameterized)
	groups := r.blocks("group")
	common := r.inherit(inherited{})
	for _, g := range groups {
		if len(g.Labels) != 1 {
			n.drop(line(g), "group", "no name is specified", "")
			continue
		}
		n.readGroup(g, common)
	}
	for _, t := range r.blocks("task") { // Nomad wraps each top-level task in its own group
		n.readTask(t, &group{name: n.name, singleTask: true}, common)
	}
	r.reportUnused()
}

// readPeriodic converts a schedule. Unsupported schedules are removed later by renderValid.
func (n *nomad) readPeriodic(r *reader) {
	n.hasChildJobs = true
	if enabled, _ := r.constant("enabled"); enabled == "false" {
		r.skip("cron", "crons", "time_zone", "prohibit_overlap", "spec_type")
		n.drop(r.line, r.path, "the schedule is disabled", "")
		return
	}
	out := n.job.ensure("periodic", r.line).named(r.path)
	for _, key := range []string{"cron", "crons"} {
		a := r.attr(key)
		if a == nil {
			continue
		}
		lines, plain := plainTexts(a.Expr)
		if line, ok := plainText(a.Expr); ok {
			lines = []string{line}
			plain = true
		}
		if !plain {
			r.copyAs(key, out, "crons")
			continue
		}
		for i := range lines {
			lines[i] = quote(fiveFields(lines[i]))
		}
		out.attr("crons", list(lines), a.NameRange.Start.Line).named(r.path + "." + key)
	}
	r.copy(out, "time_zone prohibit_overlap -spec_type")
}

// fiveFields removes the seconds and the year from a cron expression. Nomad accepts both fields, but Cube accepts
// neither.
func fiveFields(line string) string {
	fields := strings.Fields(line)
	if n := len(fields); (n == 6 || n == 7) && fields[n-1] == "*" {
		fields = fields[:n-1]
	}
	if len(fields) == 6 && fields[0] == "0" {
		fields = fields[1:]
	}
	return strings.Join(fields, " ")
}

// readParameterized converts the dispatch settings.
func (n *nomad) readParameterized(r *reader) {
	n.hasChildJobs = true
	out := n.job.ensure("parameterized", r.line).named(r.path)
	r.copy(out, "payload")
	for _, key := range []string{"meta_required", "meta_optional"} {
		a := r.attr(key)
		if a == nil {
			continue
		}
		keys, ok := plainTexts(a.Expr)
		if !ok {
			r.copy(out, key)
			continue
		}
		at := a.NameRange.Start.Line
		quoted := make([]string, len(keys))
		for i, old := range keys {
			if keys[i] = envSuffix(old); keys[i] != old {
				n.warn(at, r.path+"."+key, short(old)+" is renamed to "+short(keys[i]), "")
			}
			quoted[i] = quote(keys[i])
		}
		n.meta = slices.Concat(n.meta, keys)
		out.attr(key, list(quoted), at).named(r.path + "." + key)
	}
}

// envSuffix converts a meta key to the form used in environment variable names.
func envSuffix(key string) string {
	return strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' {
			return r
		}
		return '_'
	}, key)
}
