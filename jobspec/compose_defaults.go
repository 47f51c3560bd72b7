package jobspec

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/hcl/v2/hclsyntax"

	"cube/api"
)

// With defaults = "compose", a job's keys default to what Compose does. So the task file for a project only has what
// the project says. The servers only store that it is a project; see api.Job.IsCompose.

// Compose reserves nothing by default. These amounts let a project of 50 services fit on the smallest machine.
const (
	ComposeCPU    = 10 // thousandths of a core
	ComposeMemory = 16 // MiB
)

// These are Docker's defaults.
const (
	composeKillTimeout  = 10 * time.Second
	composeRestartDelay = time.Minute // at most
	composeCheckTime    = 30 * time.Second
)

// readDefaults reads a job's defaults key, and reports whether it asks for those of Compose.
func (p *parser) readDefaults(b *body) bool {
	var name string
	if b.text("defaults", &name) && name != "compose" {
		p.addf(b.attr("defaults").Expr.Range(), `defaults must be "compose", got %.40q: remove it to use Cube's`, name)
	}
	return name == "compose"
}

// useComposeDefaults replaces the defaults in a task that has been read from the block.
func useComposeDefaults(block *hclsyntax.Block, j *api.Job, t *api.Task) {
	if !sets(block, "kill_timeout") {
		t.KillTimeout = composeKillTimeout
	}
	if sets(block, "image") && !sets(block, "pull") {
		t.Pull = api.PullMissing
	}
	if !sets(inner(block, "restart"), "max_delay") {
		t.Restart.MaxDelay = max(composeRestartDelay, t.Restart.Delay)
	}
	useComposeResources(inner(block, "resources"), &t.Resources)
	useComposeOrder(block, j, t)
	useComposePorts(block, t)
	for i := range t.Checks {
		useComposeCheck(inner(block, "check", t.Checks[i].Name), &t.Checks[i])
	}
	if t.Driver == api.DefaultDriver {
		useComposeConfig(t)
	}
}

func useComposeResources(block *hclsyntax.Block, r *api.Resources) {
	if !sets(block, "cpu") {
		r.CPU = ComposeCPU
	}
	if sets(block, "memory") {
		return
	}
	r.Memory = ComposeMemory
	if !sets(block, "memory_max") {
		r.MemoryMax = api.Unlimited
	}
}

// useComposeOrder stops an instance before it starts the next. Only a route shows that two can run side by side.
func useComposeOrder(block *hclsyntax.Block, j *api.Job, t *api.Task) {
	update := inner(block, "update")
	if !sets(update, "min_healthy_time") {
		t.Update.MinHealthyTime = time.Second
	}
	if len(t.Routes) > 0 {
		return
	}
	if !sets(update, "order") {
		t.Update.Order = api.OrderStopFirst
	}
	movesAlone := !j.Together && t.Count == 1 && t.Update.Order == api.OrderStopFirst
	if movesAlone && !sets(inner(block, "migrate"), "order") {
		t.Migrate.Order = api.OrderStopFirst
	}
}

// useComposePorts closes ports to other jobs. It only checks those with a route, because a Compose file may list a port
// that the program only opens in some setups.
func useComposePorts(block *hclsyntax.Block, t *api.Task) {
	for i := range t.Ports {
		p := &t.Ports[i]
		own := inner(block, "port", p.Label)
		if !sets(own, "allow") && !p.OpenToOthers() && api.NetworkModeOf(t.Config) != api.ModeHost {
			p.Allow = api.AllowList{}
		}
		routed := slices.ContainsFunc(t.Routes, func(r api.Route) bool {
			return r.Port == p.Label || (r.Port == "" && r.Redirect == "")
		})
		if !sets(own, "check") && !p.UDP() {
			p.NoCheck = !routed
		}
	}
}

func useComposeCheck(block *hclsyntax.Block, c *api.Check) {
	if c.Type != api.CheckExec {
		return
	}
	if !sets(block, "interval") {
		c.Interval = composeCheckTime
	}
	if !sets(block, "timeout") {
		c.Timeout = composeCheckTime
	}
	if !sets(block, "start_period") {
		c.StartPeriod = 0
	}
}

func useComposeConfig(t *api.Task) {
	defaults := map[string]any{"allow_setuid": true, "init": false}
	sharesHostname := api.NetworkModeOf(t.Config) == api.ModeHost || t.NetworkOwner() != "" ||
		t.Config["uts_mode"] == "host"
	if !sharesHostname {
		// Programs such as RabbitMQ store their data under the host name, so it must survive a restart. The task's
		// name is cut, so that the index fits.
		defaults["hostname"] = fmt.Sprintf("%.56s-${CUBE_ALLOC_INDEX}", t.Name)
	}
	if t.Config == nil {
		t.Config = map[string]any{}
	}
	for name, value := range defaults {
		if _, set := t.Config[name]; !set {
			t.Config[name] = value
		}
	}
}

// ComposeAlias returns the name that Compose gives the only container of a service. containerName may be empty.
func ComposeAlias(job, task, containerName string) string {
	if containerName != "" {
		return containerName
	}
	return strings.Join([]string{api.ShortName(job), task, "1"}, "-")
}

// addComposeAliases lets the tasks of a job reach each other by their containers' names.
func addComposeAliases(j *api.Job) {
	for _, t := range j.Tasks {
		alias := ComposeAlias(j.Name, t.Name, t.ContainerName())
		if t.Count != 1 || alias == t.Name {
			continue
		}
		label := api.HostLabel(alias)
		free := api.CheckName(label) == nil && j.TaskCalled(label) == nil
		if !j.Together && free && len(t.Aliases) < api.MaxTaskAliases {
			t.Aliases = append(t.Aliases, alias)
		}
		for i, n := range t.Networks {
			if !slices.Contains(n.Aliases, alias) {
				t.Networks[i].Aliases = append(n.Aliases, alias)
			}
		}
	}
}

// inner returns the nested block with the given type and labels, or nil.
func inner(block *hclsyntax.Block, kind string, labels ...string) *hclsyntax.Block {
	for _, b := range block.Body.Blocks {
		if b.Type == kind && slices.Equal(b.Labels, labels) {
			return b
		}
	}
	return nil
}

// sets reports whether a block has the attribute. The block may be nil.
func sets(block *hclsyntax.Block, key string) bool {
	return block != nil && block.Body.Attributes[key] != nil
}
