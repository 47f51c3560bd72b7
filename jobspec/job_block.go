package jobspec

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/hcl/v2/hclsyntax"

	"cube/api"
)

// readJob reads a job block.
func (p *parser) readJob(block *hclsyntax.Block) *api.Job {
	b := p.open(block, "a job")
	name, ok := p.jobName(b)
	if !ok {
		return nil
	}
	j := &api.Job{Name: name, Priority: api.DefaultPriority}
	p.readJobSettings(b, j)
	b.stringMap("meta", &j.Meta, 0)
	compose := p.readDefaults(b)
	j.AutoVolumes = compose
	b.boolean("auto_volumes", &j.AutoVolumes)
	b.boolean("together", &j.Together)
	b.each("task", 1, func(t *body) {
		t.title = "a task in a job"
		if task := p.readTask(t, j, t.block.Labels[0], compose); task != nil {
			j.Tasks = append(j.Tasks, task)
		}
	})
	p.readJobNetworks(b, j)
	if compose {
		addComposeAliases(j)
	}
	b.finish()
	if b.hasErrors() {
		return nil
	}
	return p.validateJob(b, j)
}

// readBareTask reads a top-level task block, which is shorthand for a single-task job with the same name.
func (p *parser) readBareTask(block *hclsyntax.Block) *api.Job {
	b := p.open(block, "a task")
	name, ok := p.jobName(b)
	if !ok {
		return nil
	}
	j := &api.Job{Name: name, Priority: api.DefaultPriority}
	p.readJobSettings(b, j)
	task := p.readTask(b, j, api.ShortName(name), false)
	if b.hasErrors() {
		return nil
	}
	j.Tasks = []*api.Task{task}
	return p.validateJob(b, j)
}

// jobName returns the job's name, including its namespace, after checking that it is valid and unique.
func (p *parser) jobName(b *body) (string, bool) {
	block := b.block
	name, ok := p.label(block)
	if !ok {
		return "", false
	}
	rng := block.LabelRanges[0]
	if err := api.CheckJobName(name); err != nil {
		p.addf(rng, "%s name %.80q %s", block.Type, name, err)
		return "", false
	}
	namespace := p.namespace
	if b.text("namespace", &namespace) {
		at := b.attr("namespace").Expr.Range()
		if err := api.CheckNamespace(namespace); err != nil {
			p.addf(at, "%s", err)
			return "", false
		}
		if api.NamespaceOf(api.ResolveName(namespace, name)) != namespace {
			p.addf(at, "namespace %q conflicts with the namespace in %q; remove one of them", namespace, name)
			return "", false
		}
	}
	name = api.ResolveName(namespace, name)
	if other, ok := p.jobs[name]; ok {
		p.addf(rng, "%s %q is already defined at %s", block.Type, name, p.position(other))
		return "", false
	}
	p.jobs[name] = rng
	return name, true
}

// readJobSettings reads the job-level settings from a job block or a top-level task block.
func (p *parser) readJobSettings(b *body, j *api.Job) {
	var kind string
	b.stringList("datacenters", &j.Datacenters, 0)
	b.integer("priority", &j.Priority, api.MinPriority, api.MaxPriority)
	b.text("scheduler", &j.Scheduler)
	b.text("type", &kind)
	j.Type = api.JobType(kind)
	b.singleBlock("periodic", func(r *body) {
		j.Periodic = &api.Periodic{}
		r.stringList("crons", &j.Periodic.Crons, 0)
		r.text("time_zone", &j.Periodic.TimeZone)
		j.Periodic.ProhibitOverlap = new(true)
		r.boolean("prohibit_overlap", j.Periodic.ProhibitOverlap)
		r.text("on_missed", &j.Periodic.OnMissed)
	})
	b.singleBlock("failover", func(r *body) {
		j.Failover = &api.Failover{}
		r.positiveDuration("after", &j.Failover.After, "use the default")
		r.positiveDuration("max_loss", &j.Failover.MaxLoss, "use the default")
		standby := true
		r.boolean("standby", &standby)
		j.Failover.NoStandby = !standby
	})
	b.singleBlock("parameterized", func(r *body) {
		j.Parameterized = &api.Parameterized{}
		r.text("payload", &j.Parameterized.Payload)
		r.stringList("meta_required", &j.Parameterized.MetaRequired, 0)
		r.stringList("meta_optional", &j.Parameterized.MetaOptional, 0)
		r.integer("parallel", &j.Parameterized.Parallel, 1, api.MaxUnfinished)
		r.integer("keep", &j.Parameterized.Keep, 1, api.MaxKeep)
	})
}

// validateJob canonicalizes and validates a decoded job. b is the job block or the top-level task block.
func (p *parser) validateJob(b *body, j *api.Job) *api.Job {
	slices.Sort(j.Datacenters)
	j.Canonicalize()
	err := j.Validate()
	if err == nil {
		err = p.claims.Add(j.RouteClaims()...)
	}
	if err != nil {
		outer := 0
		var fault *api.FieldError
		ownTask := fmt.Sprintf("task %q", api.ShortName(j.Name))
		// A top-level task block is the task itself, so skip the task's element in the path.
		if errors.As(err, &fault) && b.block.Type == "task" && fault.Path[0] == ownTask {
			outer = 1
		}
		b.reportError(err, outer)
		return nil
	}
	return j
}
