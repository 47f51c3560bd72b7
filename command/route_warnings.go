package command

import (
	"fmt"
	"slices"
	"strings"

	"cube/api"
	"cube/jobspec"
)

// warnAboutRoutes warns about routing settings that are valid but have no effect.
func (s *session) warnAboutRoutes(sub api.Submission) {
	if !strings.Contains(sub.Source, "canary") && !strings.Contains(sub.Source, "traefik.") {
		return // Skip parsing, which is slow for large files.
	}
	file, err := jobspec.ParseSubmission(sub)
	if err != nil {
		return // The command reports this error later, when it uses the file.
	}
	for _, j := range file.Jobs {
		for _, t := range j.Tasks {
			for _, warning := range routeWarnings(t) {
				fmt.Fprintf(s.Stderr, "Warning: task %q: %s\n", taskPath(j.Name, t.Name), warning)
			}
		}
	}
}

func routeWarnings(t *api.Task) (warnings []string) {
	if t.Update.Canary == 0 && slices.ContainsFunc(t.Routes, func(r api.Route) bool { return r.Canary != nil }) {
		warnings = append(warnings,
			`a route's "canary" attribute has no effect without canaries. Add update { canary = 1 }`)
	}
	labels, _ := t.Config["labels"].(map[string]any)
	for name := range labels {
		if strings.HasPrefix(name, "traefik.") {
			return append(warnings, "Cube's edge ignores traefik.* labels. Unless you run Traefik, use a route block")
		}
	}
	return warnings
}
