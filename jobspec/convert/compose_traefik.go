package convert

import (
	"maps"
	"path"
	"slices"
	"strings"

	"cube/api"
)

// writeLabels replaces Traefik's labels with routes, unless the project brings a Traefik that reads them.
func (s *service) writeLabels() {
	t, key := traefik{}, s.key+".labels"
	for _, labels := range []map[string]string{s.deploy().Labels, s.spec.Labels} {
		for _, name := range sortedKeys(labels) {
			t.add(name, s.project.Hidden.Reveal(labels[name]), 0)
		}
	}
	if len(t) == 0 || slices.ContainsFunc(s.services, (*service).isTraefik) {
		return
	}
	before := len(s.findings)
	if !s.writeRoutes(s.task, t, key, func(port string, _ int) string {
		return s.routePort(port, key, "add the label traefik.http.services."+s.task.label+".loadbalancer.server.port")
	}) {
		for _, f := range s.findings[before:] {
			s.refuse(key, "%s; replace the labels with routes under x-cube", f.Why)
		}
		return
	}
	s.spec.Labels = maps.Clone(s.spec.Labels)
	maps.DeleteFunc(s.spec.Labels, func(name, _ string) bool { return strings.HasPrefix(name, "traefik.") })
	candidates := slices.DeleteFunc(sortedKeys(s.spec.Networks), func(name string) bool {
		n, chosen := s.project.Networks[name], t["docker.network"].value
		return !bool(n.External) || chosen != "" && chosen != n.Name
	})
	if len(candidates) == 1 {
		s.proxyNetwork = candidates[0]
	}
}

func (s *service) isTraefik() bool {
	return path.Base(api.ImageRepository(s.spec.Image)) == "traefik" || s.spec.Name == "traefik"
}
