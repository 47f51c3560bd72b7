package jobs

import (
	"fmt"
	"maps"
	"slices"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
)

const routesHint = "Add routes under x-cube in a Compose file, or a route block in a task file."

// dropProxyLabels takes a proxy's labels out of the jobs whose submitter lacks api.CapHost. Nodes withhold them anyway,
// but this way the version shows what runs, and an administrator's run of the same file is a change.
func dropProxyLabels(snapshot *fsm.Snapshot, a *admission) error {
	for _, j := range a.jobs {
		label := firstProxyLabel(j)
		if !j.NoHost || label == "" {
			continue
		}
		if a.sub == nil {
			return api.Errorf(api.CodeForbidden, "version %d of job %q has labels for a proxy, such as %.80q, which need the %s capability: have an operator revert it", j.Version, j.Name, label, api.CapHost)
		}
		// A site that a proxy serves by these labels would go down.
		if current := snapshot.Job(j.Name); current != nil && firstProxyLabel(current) != "" {
			return api.Errorf(api.CodeForbidden, "job %q would lose its labels for a proxy, such as %.80q, because they need the %s capability: have an operator run it, or remove them", j.Name, label, api.CapHost)
		}
		for _, t := range j.Tasks {
			t.Config, t.SensitiveValues = withoutProxyLabels(t.Config, t.SensitiveValues)
			for i := range t.Parts {
				p := &t.Parts[i]
				p.Config, p.SensitiveValues = withoutProxyLabels(p.Config, p.SensitiveValues)
			}
		}
		a.warnings = append(a.warnings, wording.JobWarning(j.Name,
			fmt.Sprintf("job %q: labels for a proxy, such as %.80q, are left out, because they need the %s capability", j.Name, label, api.CapHost),
			routesHint))
	}
	return nil
}

func firstProxyLabel(j *api.Job) string {
	for _, t := range j.Tasks {
		names := proxyLabels(t.Config)
		for i := range t.Parts {
			names = append(names, proxyLabels(t.Parts[i].Config)...)
		}
		if len(names) > 0 {
			return names[0]
		}
	}
	return ""
}

func proxyLabels(config map[string]any) []string {
	labels, _ := api.OptionStringMap(config["labels"])
	return slices.DeleteFunc(slices.Sorted(maps.Keys(labels)),
		func(name string) bool { return !api.IsProxyLabel(name) })
}

func withoutProxyLabels(config map[string]any, values api.SensitiveValues) (map[string]any, api.SensitiveValues) {
	if len(proxyLabels(config)) == 0 {
		return config, values
	}
	config = maps.Clone(config)
	values = maps.Clone(values)
	labels, _ := api.OptionStringMap(config["labels"])
	kept := map[string]any{}
	for name, value := range labels {
		if api.IsProxyLabel(name) {
			delete(values, "config.labels."+name)
		} else {
			kept[name] = value
		}
	}
	config["labels"] = kept
	return config, values
}

func proxyVariableWarnings(jobs []*api.Job) (found []api.Problem) {
	for _, j := range jobs {
		for _, t := range j.Tasks {
			names := slices.Sorted(maps.Keys(t.Env))
			if i := slices.IndexFunc(names, api.IsProxyVariable); j.NoHost && i >= 0 {
				found = append(found, wording.JobWarning(j.Name,
					fmt.Sprintf("task %q: without the %s capability, %s is empty on nodes where a proxy could read it", t.Name, api.CapHost, names[i]),
					routesHint))
			}
		}
	}
	return found
}
