package convert

import (
	"strconv"
	"strings"
	"time"
)

const runsToCompletion = `set type = "batch" in the job if it runs to completion`

// readRestart converts a restart policy. Cube's default is the same as "always" and "unless-stopped".
func (s *service) readRestart(e entry) {
	if s.body.get("deploy").get("restart_policy") != nil {
		return
	}
	v, ok := s.constant(e.value, s.path+".restart")
	if !ok {
		return
	}
	condition, attempts, _ := strings.Cut(v, ":")
	switch condition {
	case "always", "unless-stopped":
		if s.kind.Completes() {
			s.warn(e.line, "restart", "batch instances are not restarted after exiting with code 0", "")
		}
	case "no", "false":
		s.disableRestart(e.line, "restart")
	case "on-failure":
		s.onFailure(e.line, "restart")
		if n, err := strconv.Atoi(attempts); err == nil && n > 0 {
			s.attempts(strconv.Itoa(n), e.line)
		}
	default:
		s.drop(e.line, "restart", "unknown policy "+short(v), "")
	}
}

// disableRestart converts a policy that never restarts the container.
func (s *service) disableRestart(line int, key string) {
	s.attempts("0", line)
	if !s.kind.Completes() {
		s.annotate(s.task.ensure("restart", line), line, key,
			"service instances are marked as failed even if they exit with code 0",
			runsToCompletion)
	}
}

func (s *service) onFailure(line int, key string) {
	if !s.kind.Completes() {
		s.warn(line, key, "service instances are restarted even if they exit with code 0", runsToCompletion)
	}
}

func (s *service) attempts(n string, line int) {
	restart := s.task.ensure("restart", line)
	restart.attr("attempts", n, line)
	restart.attr("mode", `"fail"`, line)
}

func (s *service) readRestartPolicy(e entry) {
	const key = "deploy.restart_policy"
	if t := e.value.get("condition"); t != nil {
		switch condition, _ := s.constant(t, s.path+"."+key+".condition"); condition {
		case "none":
			s.disableRestart(e.line, key)
			return
		case "on-failure":
			s.onFailure(e.line, key)
		}
	}
	for _, r := range e.value.entries {
		switch r.key {
		case "condition":
		case "delay":
			if d, ok := s.duration(r.value, key+".delay"); ok {
				s.task.ensure("restart", r.line).attr("delay", d, r.line)
			}
		case "max_attempts":
			if n, ok := s.number(r.value, s.path+"."+key+".max_attempts"); ok && n != "0" {
				s.attempts(n, r.line)
			}
		case "window":
			if d, ok := s.duration(r.value, key+".window"); ok && d != `"0s"` {
				s.task.ensure("restart", r.line).attr("interval", d, r.line).named(s.path + "." + key + ".window")
			}
		default:
			s.drop(r.line, key+"."+short(r.key), "unknown key", "")
		}
	}
}

// duration validates and quotes a duration. Compose and Cube use the same syntax.
func (s *service) duration(t *tree, key string) (string, bool) {
	v, ok := s.constant(t, s.path+"."+key)
	if !ok {
		return "", false
	}
	if d, err := time.ParseDuration(v); err != nil || d < 0 {
		s.drop(t.line, key, "must be a duration such as 1m30s, got "+short(v), "")
		return "", false
	}
	return quote(v), true
}
