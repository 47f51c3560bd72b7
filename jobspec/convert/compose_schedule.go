package convert

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"github.com/compose-spec/compose-go/v2/types"

	"cube/api"
)

// A service with a schedule becomes a periodic job beside the project's. Like a service of a project that spreads, it
// may run on any machine that has its volumes, and reaches the others through the cluster's names.

// HasSchedule reports whether a service runs on a schedule.
func HasSchedule(s types.ServiceConfig) bool {
	settings, _ := s.Extensions[extensionKey].(map[string]any)
	_, found := settings["schedule"]
	return found
}

// ScheduledJobName returns the name of the job for a service with a schedule, given that of its project's job.
func ScheduledJobName(job, service string) string { return job + "-" + TaskName(service) }

func (s *service) newScheduledJob() *node {
	project := s.compose.job.label
	job := &node{key: "job", label: ScheduledJobName(project, s.spec.Name), isBlock: true, what: s.key}
	job.attr("type", quote(string(api.JobBatch)), 0)
	job.attr("defaults", `"compose"`, 0)
	meta := job.block("meta", "", 0)
	meta.attr(metaProject, quote(s.project.Name), 0)
	meta.attr(api.MetaProjectJob, quote(project), 0)
	return job
}

func (s *service) writeSchedule(schedule any, key string) {
	settings, isMap := schedule.(map[string]any)
	if !isMap {
		settings = map[string]any{"crons": schedule}
	}
	settings = maps.Clone(settings)
	if line, ok := settings["crons"].(string); ok {
		settings["crons"] = []any{line}
	}
	if _, ok := settings["crons"].([]any); !ok {
		s.refuse(key, `needs a cron expression, as in {crons: "30 2 * * *", max_run_duration: 1h}`)
	}
	if limit, found := settings["max_run_duration"]; found {
		s.task.attr("max_run_duration", s.value(limit), 0).named(key + ".max_run_duration")
		delete(settings, "max_run_duration")
	}
	s.copySettings(s.job.block("periodic", "", 0).named(key), settings)
}

// writeRetries takes the place of writeRestart. A run must end, so its attempts are limited.
func (s *service) writeRetries(condition, attempts string) {
	if slices.Contains([]string{"", "no", "none"}, condition) {
		return
	}
	n, _ := strconv.Atoi(attempts)
	if condition != "on-failure" || n < 1 {
		s.refuse(s.key+".restart", `a scheduled run must end: write "no", or on-failure:3 for three more tries`)
	}
	s.add("restart", "", "restart").attr("attempts", strconv.Itoa(n), 0)
}

// checkSchedule refuses what a service can't have together with a schedule.
func (s *service) checkSchedule() {
	if len(s.scheduled) == len(s.services) {
		s.refuse(s.key, "a project needs a service without a schedule: put this one into a task file")
	}
	if s.spec.GetScale() != 1 {
		s.refuse(s.key+".deploy.replicas", "a schedule starts one container: to keep Compose from starting it, use a profile")
	}
	settings := s.spec.Extensions[extensionKey].(map[string]any)
	for _, name := range []string{"release", "routes", "update"} {
		if _, found := settings[name]; found {
			s.refuse(s.key+"."+extensionKey+"."+name, "it is for a service that keeps running: remove it, or the schedule")
		}
	}
	if s.spreads {
		return // writeSpread has checked the rest.
	}
	s.checkNetworksForSpread()
	s.checkMachineForSpread()
	hasWayOut := s.spec.NetworkMode != ""
	for _, name := range sortedKeys(s.spec.Networks) {
		n := s.project.Networks[name]
		if n.External {
			s.refuseSpread(s.key+".networks", "a Docker network", "have the other project let it in with x-cube: {allow: ["+s.job.label+"]}")
		}
		hasWayOut = hasWayOut || !n.Internal
	}
	if !hasWayOut {
		s.refuseSpread(s.key+".networks", "a network without a way out", "add one that isn't internal")
	}
}

// scheduledCallers returns the jobs of the scheduled services, if they can call the service by its name.
func (s *service) scheduledCallers() (names []string) {
	if HasSchedule(s.spec) || s.spec.NetworkMode != "" {
		return nil
	}
	for _, o := range s.scheduled {
		names = append(names, o.job.label)
	}
	return names
}

// borrowVolumes points the service's mounts at the volumes of the jobs that own them.
func (s *service) borrowVolumes() {
	for _, b := range s.task.children {
		if b.key != "volume" {
			continue
		}
		source := cmp.Or(b.text("source"), b.label)
		owner := s.ownerOf(source)
		if owner.job == s.job {
			continue
		}
		b.attr("source", quote(source+"_"+owner.job.label), 0)
		b.remove(map[*node]bool{b.find("seed"): true})
		// Backups follow a writer of the job that owns the volume, so without one, the run's files would get none.
		if b.find("read_only") == nil && len(owner.writtenVolumes()[source]) == 0 {
			s.refuse(s.key+".volumes", "a scheduled run can't be the only writer of %s while service %s mounts it: remove :ro in service %[2]s", b.text("destination"), owner.spec.Name)
		}
		if b.find("backup") != nil {
			s.refuse(s.key+"."+extensionKey+".backups", "service %s also mounts the volume at %s: set its backups there",
				owner.spec.Name, b.text("destination"))
		}
	}
}

// ownerOf returns a service of the job that owns a volume, if possible one that writes to it. That job is the
// project's, unless only scheduled services mount the volume.
func (c *compose) ownerOf(source string) *service {
	isMount := func(b *node) bool { return b.key == "volume" && cmp.Or(b.text("source"), b.label) == source }
	users := slices.DeleteFunc(slices.Clone(c.services), func(s *service) bool {
		return !slices.ContainsFunc(s.task.children, isMount)
	})
	if slices.ContainsFunc(users, func(s *service) bool { return s.job == c.job }) {
		users = slices.DeleteFunc(users, func(s *service) bool { return s.job != c.job })
	}
	writer := slices.IndexFunc(users, func(s *service) bool { return len(s.writtenVolumes()[source]) > 0 })
	return users[max(0, writer)]
}
