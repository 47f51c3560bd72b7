package convert

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/compose-spec/compose-go/v2/types"

	"cube/api"
	"cube/api/brief"
)

// service translates one service to a task.
type service struct {
	*compose
	spec        types.ServiceConfig
	key         string // such as services.web
	job         *node  // the project's, unless the service has a schedule
	task        *node
	ports       []*portRange
	hostPaths   []serviceMount // including those from volumes_from
	backups     map[string]any // settings or a bool, by the path in the container
	allow       []string       // the other jobs that may call it
	multiWriter []string       // the targets that replicas may share
	written     map[int]bool   // the markers in its task
	repeats     map[string]int // how often it has each Written key and text

	releaseWrites []string // the targets that the release step must write to
}

func (s *service) write() {
	if n := s.spec.GetScale(); n != 1 {
		s.set(s.task, "count", strconv.Itoa(n), "deploy.replicas")
	}
	s.writeImage()
	s.set(s.task, "args", s.expressionList(s.spec.Command), "command")
	s.set(s.task, "user", quote(s.spec.User), "user")
	s.set(s.task, "work_dir", quote(s.spec.WorkingDir), "working_dir")
	s.set(s.task, "kill_signal", quote(s.spec.StopSignal), "stop_signal")
	if d := s.spec.StopGracePeriod; d != nil {
		s.set(s.task, "kill_timeout", quote(brief.Duration(time.Duration(*d))), "stop_grace_period")
	}
	for _, f := range s.spec.EnvFiles {
		s.task.item("env_file", s.localPath(f.Path), 0).named(s.key + ".env_file")
		s.noteIfOutside(s.relative(f.Path))
	}
	s.setMap(s.task, "env", s.spec.Environment.ToMapping(), "environment")
	s.writePorts()
	s.writeExtension()
	s.writeAllow()
	s.writeResources()
	s.writeRestart()
	s.writeOptions()
	s.setMap(s.config(), "labels", s.spec.Labels, "labels")
	s.writeSecretsAndConfigs()
	if HasSchedule(s.spec) { // Nothing waits for a run's health, and a run only waits for its time.
		return
	}
	s.writeCheck()
	s.writeDependencies()

	// On a Docker network, a second instance gets a new address, and a dependent such as nginx would keep the old one.
	dependent := func(o *service) bool { return o.spec.DependsOn[s.spec.Name].Condition != "" && !HasSchedule(o.spec) }
	if !s.spreads && slices.ContainsFunc(s.services, dependent) {
		s.stopFirst()
	}
}

// stopFirst makes an update stop the old instance first, unless x-cube sets the order. That is the default for a
// service without a route.
func (s *service) stopFirst() {
	if s.task.find("route") == nil {
		return
	}
	if update := s.task.ensure("update", 0); update.find("order") == nil {
		update.attr("order", quote(api.OrderStopFirst), 0)
	}
}

// set adds an attribute that comes from the service's key from, unless its value is empty.
func (s *service) set(block *node, name, value, from string) {
	if value != `""` && value != "[]" {
		block.attr(name, value, 0).named(s.key + "." + from)
	}
}

func (s *service) setMap(block *node, name string, values map[string]string, from string) {
	if len(values) > 0 {
		block.pairs(name, s.expressionMap(values), 0)
		block.find(name).named(s.key + "." + from)
	}
}

// add adds a block that comes from the service's key from.
func (s *service) add(kind, label, from string) *node {
	return s.task.block(kind, label, 0).named(s.key + "." + from)
}

func (s *service) deploy() *types.DeployConfig { return cmp.Or(s.spec.Deploy, &types.DeployConfig{}) }

func (s *service) writeRestart() {
	condition, attempts, _ := strings.Cut(s.spec.Restart, ":")
	if p := s.deploy().RestartPolicy; p != nil {
		condition = cmp.Or(p.Condition, "any")
		attempts = fmt.Sprint(*cmp.Or(p.MaxAttempts, new(uint64)))
	}
	if HasSchedule(s.spec) {
		s.writeRetries(condition, attempts)
		return
	}
	if slices.Contains([]string{"always", "unless-stopped", "any"}, condition) {
		return
	}
	restart := s.add("restart", "", "restart")
	switch condition {
	case "", "no", "none":
		restart.attr("condition", `"never"`, 0)
	case "on-failure":
		restart.attr("condition", `"on-failure"`, 0)
		if n, err := strconv.Atoi(cmp.Or(attempts, "0")); err != nil {
			s.refuse(restart.what, "the number of attempts is invalid: write it as in on-failure:3")
		} else if n > 0 {
			restart.attr("attempts", strconv.Itoa(n), 0)
			restart.attr("interval", `"24h"`, 0)
			restart.attr("mode", quote(api.RestartFail), 0)
		}
	default:
		s.refuse(restart.what, `must be "no", always, unless-stopped or on-failure, got %q`, short(condition))
	}
}

func (s *service) writeCheck() {
	h := cmp.Or(s.spec.HealthCheck, &types.HealthCheckConfig{})
	testIsNone := len(h.Test) > 0 && h.Test[0] == "NONE"
	if h.Disable || testIsNone {
		return
	}
	check := s.add("check", "health", "healthcheck")
	check.attr("type", `"image"`, 0)
	if len(h.Test) > 0 {
		command := h.Test[1:]
		if h.Test[0] == "CMD-SHELL" {
			command = append([]string{"/bin/sh", "-c"}, command...)
		}
		check.attr("type", `"exec"`, 0)
		check.attr("command", s.expressionList(command), 0)
	}
	setTime := func(name string, d *types.Duration, least time.Duration) {
		if d != nil && *d != 0 {
			s.set(check, name, quote(brief.Duration(max(time.Duration(*d), least))), "healthcheck."+name)
		}
	}
	setTime("interval", h.Interval, time.Second)
	setTime("timeout", h.Timeout, 0)
	setTime("start_period", h.StartPeriod, 0)
	if h.Retries != nil && *h.Retries > 0 {
		s.set(check, "failures_before_critical", fmt.Sprint(*h.Retries), "healthcheck.retries")
	}
}

func (s *service) writeDependencies() {
	conditions := map[string]string{types.ServiceConditionStarted: api.DependRunning,
		types.ServiceConditionCompletedSuccessfully: api.DependComplete}
	for _, name := range sortedKeys(s.spec.DependsOn) {
		d, other := s.spec.DependsOn[name], s.service(name)
		if other == nil { // Its profile is off.
			continue
		}
		if HasSchedule(other.spec) {
			s.refuse(s.key+".depends_on", "%s only runs on its schedule, so nothing can wait for it: remove it", name)
		}
		b := s.add("depends_on", other.task.label, "depends_on")
		if d.Condition != types.ServiceConditionHealthy {
			b.attr("condition", quote(conditions[d.Condition]), 0)
		}
		if !d.Required {
			b.attr("required", "false", 0)
		}
		if d.Restart {
			b.attr("restart", "true", 0)
		}
	}
}

func checksum(text string) string { return fmt.Sprintf("%.4x", sha256.Sum256([]byte(text))) }

// Idle returns a service that only holds on to the volumes and backups of s, given the image that it last ran. It needs
// no build or env file, and claims no port or route, which the service of another profile may need.
func Idle(s types.ServiceConfig, image string) types.ServiceConfig {
	idle := types.ServiceConfig{Name: s.Name}
	idle.Image = image
	idle.Volumes, idle.VolumesFrom = s.Volumes, s.VolumesFrom
	// If somebody scales the service up, it must not run on the data without its settings. This entrypoint doesn't
	// exist, and Docker's error shows it to the user.
	idle.Entrypoint = []string{"/the profile of this service is off: start it with cube run -profile"}
	idle.NetworkMode = "none"
	idle.SetScale(0)
	if settings, ok := s.Extensions[extensionKey].(map[string]any); ok {
		settings = maps.Clone(settings)
		for _, key := range []string{"routes", "allow", "release", "update"} {
			delete(settings, key)
		}
		idle.Extensions = types.Extensions{extensionKey: settings}
	}
	return idle
}
