package convert

import (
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
