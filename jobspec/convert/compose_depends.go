package convert

import (
	"cmp"
	"slices"

	"cube/api"
)

// readDependsOn converts dependencies between services in the same job.
func (s *service) readDependsOn(e entry) {
	for _, item := range e.value.items {
		s.waitFor(item.text, "service_started", item.line)
	}
	for _, d := range e.value.entries {
		for _, option := range d.value.entries {
			if option.key != "condition" && option.key != "required" {
				key := "depends_on." + short(d.key+"."+option.key)
				s.drop(option.line, key, "Cube does not restart dependent tasks", "")
			}
		}
		s.waitFor(d.key, cmp.Or(d.value.get("condition").scalar(), "service_started"), d.line)
	}
}

func (s *service) waitFor(name, condition string, line int) {
	key := "depends_on." + short(name)
	i := slices.IndexFunc(s.services, func(o *service) bool { return o.name == name })
	if i < 0 {
		s.drop(line, key, "the service is not defined", "")
		return
	}
	other := s.services[i]
	if other.kind != api.JobService || s.kind != api.JobService {
		s.drop(line, key, "dependencies between different jobs are not supported",
			"run the job that contains "+other.task.label+" first, or make the application retry")
		return
	}
	conditions := map[string]string{"service_healthy": "", "service_started": `"running"`}
	as, known := conditions[condition]
	if !known {
		s.drop(line, key, "unknown condition "+short(condition), "")
		return
	}
	b := s.task.block("depends_on", other.task.label, line).named(s.path + "." + key)
	if as != "" {
		b.attr("condition", as, line)
	}
}
