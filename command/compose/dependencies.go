package compose

import (
	"fmt"
	"maps"
	"slices"

	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/types"
)

// dependencies holds the services' depends_on while compose-go checks a project. Its search for cycles walks every
// path, which takes minutes for 40 services that each depend on two others. The job's own validation finds cycles.
type dependencies map[string]any

func takeDependencies(model map[string]any) dependencies {
	taken := dependencies{}
	services, _ := model["services"].(map[string]any)
	for name, s := range services {
		if keys, ok := s.(map[string]any); ok && keys["depends_on"] != nil {
			taken[name] = keys["depends_on"]
			delete(keys, "depends_on")
		}
	}
	return taken
}

func (d dependencies) restore(p *types.Project) error {
	for _, name := range slices.Sorted(maps.Keys(d)) {
		services := p.Services
		s, enabled := services[name]
		if !enabled {
			services = p.DisabledServices
			s = services[name]
		}
		if err := loader.Transform(d[name], &s.DependsOn); err != nil {
			return err
		}
		services[name] = s
		if !enabled {
			continue
		}
		for _, other := range slices.Sorted(maps.Keys(s.DependsOn)) {
			_, on := p.Services[other]
			_, off := p.DisabledServices[other]
			if !on && !off {
				return fmt.Errorf("service %q depends on undefined service %q", name, other)
			}
			if off && s.DependsOn[other].Required {
				return fmt.Errorf("service %q depends on service %q, whose profile is off", name, other)
			}
		}
	}
	return nil
}
