package command

import (
	"fmt"
	"slices"
	"strings"

	"cube/api"
	"cube/jobspec"
)

// warnAboutTasks warns about settings that are valid, but probably don't do what the user expects.
func (s *session) warnAboutTasks(sub api.Submission) {
	mentions := func(word string) bool { return strings.Contains(sub.Source, word) }
	if !mentions("canary") && !mentions("traefik.") && !mentions("prestart") && !mentions("static") {
		return // Skip parsing, which is slow for large files.
	}
	file, err := jobspec.ParseSubmission(sub)
	if err != nil {
		return // The command reports this error later, when it uses the file.
	}
	for _, j := range file.Jobs {
		for _, t := range j.Tasks {
			for _, warning := range taskWarnings(t) {
				fmt.Fprintf(s.Stderr, "Warning: task %q: %s\n", taskPath(j.Name, t.Name), warning)
			}
		}
	}
}

func taskWarnings(t *api.Task) (warnings []string) {
	if t.Update.Canary == 0 && slices.ContainsFunc(t.Routes, func(r api.Route) bool { return r.Canary != nil }) {
		warnings = append(warnings,
			`a route's "canary" attribute has no effect without canaries. Add update { canary = 1 }`)
	}
	for _, p := range t.Ports {
		if p.Static != 0 && p.Public == nil {
			warnings = append(warnings, fmt.Sprintf("static port %d is private to the cluster. To open it, add "+
				"public = true to port %q. To hide this warning, add public = false", p.Static, p.Label))
		}
	}
	for _, p := range t.Parts {
		migrates := strings.Contains(p.Name+" "+strings.Join(p.Args, " "), "migrat")
		if p.Kind == api.KindPrestart && migrates && (t.Count > 1 || t.Scale != nil) {
			warnings = append(warnings, fmt.Sprintf("prestart %q runs in every instance, possibly at the same time. "+
				"To run a migration once, use a release block", p.Name))
		}
	}
	labels, _ := t.Config["labels"].(map[string]any)
	for name := range labels {
		if strings.HasPrefix(name, "traefik.") {
			return append(warnings, "Cube's edge ignores traefik.* labels. Unless you run Traefik, use a route block")
		}
	}
	return warnings
}
