package conflicts

import (
	"cmp"
	"context"
	"fmt"

	"cube/api"
	"cube/internal/model"
)

const choosePort = "Publish another port"

// holder describes who has a port, a subnet or a name, and how to make it let go.
type holder struct{ who, fix string }

func jobHolder(ctx context.Context, job string) holder {
	if !api.PermissionsFrom(ctx).Sees(job) {
		return holder{who: "a job in another namespace"}
	}
	return holder{fmt.Sprintf("job %q", job), "run 'cube task stop " + job + "'"}
}

// withFix returns the advice, followed by the holder's own fix if it has one.
func (h holder) withFix(advice string) string {
	if h.fix == "" {
		return advice
	}
	return advice + ", or " + h.fix
}

// holderOf returns who causes a conflict. For a port or a subnet, it only names a container or a network outside Cube
// if the job may use the host.
func (c claims) holderOf(ctx context.Context, found model.Conflict) holder {
	switch {
	case found.Job != "":
		return jobHolder(ctx, found.Job)
	case found.Kind == model.ConflictContainerName:
		return holder{"a container outside Cube",
			fmt.Sprintf("run 'docker rename %[1]s %[1]s-old' there, and the task gets the name", found.Holder)}
	case found.Holder == "" || c.job.NoHost:
		return holder{who: "a program outside Cube"}
	case found.Kind == model.ConflictSubnet && found.Project != "":
		return holder{"Docker network " + found.Holder, "run 'docker compose -p " + found.Project + " down' there"}
	case found.Kind == model.ConflictSubnet:
		return holder{"Docker network " + found.Holder, "run 'docker network rm " + found.Holder + "' there"}
	case found.Project != "":
		return holder{"container " + found.Holder, "run 'docker compose -p " + found.Project + " stop' there"}
	}
	return holder{"container " + found.Holder, "run 'docker stop " + found.Holder + "' there"}
}

// explain turns a node's answer to query into a verdict. It ignores conflicts over what the node wasn't asked.
func (c claims) explain(ctx context.Context, n *api.Node, answer []model.Conflict) (v verdict) {
	for _, found := range answer {
		h := c.holderOf(ctx, found)
		within := func(length int) bool { return found.Index >= 0 && found.Index < length }
		switch found.Kind {
		case model.ConflictPort, model.ConflictEdgePort, model.ConflictAddress:
			if within(len(c.ports)) {
				v.obstacle = cmp.Or(v.obstacle, explainPort(c.ports[found.Index], n, found, h))
			}
		case model.ConflictNoNetwork, model.ConflictOwnNetwork, model.ConflictSubnet, model.ConflictRoute:
			if within(len(c.networks)) {
				v.obstacle = cmp.Or(v.obstacle, explainNetwork(c.networks[found.Index], n, found, h))
			}
		case model.ConflictContainerName:
			if within(len(c.names)) && len(v.names) < len(c.names) {
				name := c.names[found.Index]
				v.names = append(v.names, name.errorf("'docker exec %s' won't reach this task, because %s has that name on %s. %s",
					name.value, h.who, n.Name, h.withFix("Choose another name")))
			}
		}
	}
	return v
}

func explainPort(p claim[api.Port], n *api.Node, found model.Conflict, h holder) *api.FieldError {
	switch found.Kind {
	case model.ConflictAddress:
		return p.errorf("node %s doesn't have the address %s. Publish the port on another address", n.Name,
			p.value.Address)
	case model.ConflictEdgePort:
		h = holder{who: "Cube's edge"}
	default:
		if found.Holder == "" {
			h.fix = fmt.Sprintf("stop that program: 'ss -lntup sport = :%s' there shows it", found.Subject)
		}
	}
	return portTaken(p, n, found.Subject, h)
}

func portTaken(p claim[api.Port], n *api.Node, port string, h holder) *api.FieldError {
	return p.errorf("port %s on %s is in use by %s. %s", port, n.Name, h.who, h.withFix(choosePort))
}

func explainNetwork(c claim[api.JobNetwork], n *api.Node, found model.Conflict, h holder) *api.FieldError {
	switch found.Kind {
	case model.ConflictNoNetwork:
		return c.errorf("the external network %[1]s doesn't exist on %[2]s. Run 'docker network create %[1]s' there", c.value.External, n.Name)
	case model.ConflictOwnNetwork:
		return c.errorf("network %s on %s belongs to Cube, so it can't be external. Use one from 'docker network create'", c.value.External, n.Name)
	case model.ConflictRoute:
		h = holder{who: "the route to " + found.Holder}
	default:
		if found.Job != "" {
			h.who = "a network of " + h.who
		}
	}
	return c.errorf("subnet %s overlaps %s on %s. %s", found.Subject, h.who, n.Name, h.withFix("Choose another subnet"))
}

// ignoredNames warns about the container names that have no effect. It warns only once, because the file may
// need the key to also work with Compose. current may be nil.
func ignoredNames(current, j *api.Job) (warnings []api.Problem) {
	current = cmp.Or(current, &api.Job{})
	for _, t := range j.Tasks {
		if t.ContainerName() == "" {
			continue
		}
		why := j.CheckContainerName(t)
		old := current.Task(t.Name)
		wasIgnored := old != nil && current.CheckContainerName(old) != nil
		known := wasIgnored && old.ContainerName() == t.ContainerName()
		if why == nil && wasIgnored && !current.Stopped {
			field := nameClaim(t).errorf("only a new container gets the name %s", t.ContainerName())
			warnings = append(warnings, warning(j, field,
				fmt.Sprintf("If this run keeps the old one, run 'cube task restart %s/%s'.", j.Name, t.Name)))
		}
		if why != nil && !known {
			field := nameClaim(t).errorf("'docker exec %s' won't reach this task, because %w",
				t.ContainerName(), why)
			warnings = append(warnings, warning(j, field, fmt.Sprintf("Use 'cube task exec %s/%s'.", j.Name, t.Name)))
		}
	}
	return warnings
}
