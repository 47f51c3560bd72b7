package convert

import "cube/api"

// readDeploy converts the Swarm settings.
func (s *service) readDeploy(e entry) {
	for _, d := range e.value.entries {
		switch {
		case d.value.isNull():
		case d.key == "replicas":
			s.readCount(d, "deploy.replicas")
		case d.key == "mode": // see jobType
		case d.key == "resources":
			s.readResources(d)
		case d.key == "restart_policy":
			s.readRestartPolicy(d)
		case d.key == "update_config":
			s.readUpdate(d)
		case d.key == "labels":
			s.task.pairs("meta", s.labelsAndRoutes(d, "deploy.labels"), d.line)
		case d.key == "placement":
			s.readPlacement(d)
		case d.key == "rollback_config":
			s.drop(d.line, "deploy.rollback_config", "Cube uses the update settings for rollbacks", "")
		default:
			s.drop(d.line, "deploy."+short(d.key), "unknown key", "")
		}
	}
}

// readUpdate converts the update settings.
func (s *service) readUpdate(e entry) {
	for _, u := range e.value.entries {
		key := "deploy.update_config." + short(u.key)
		v, ok := s.constant(u.value, s.path+"."+key)
		if !ok {
			continue
		}
		set := func(as, value string) {
			s.task.ensure("update", u.line).attr(as, value, u.line).named(s.path + "." + key)
		}
		switch {
		case u.key == "monitor":
			if d, ok := s.duration(u.value, key); ok {
				set("min_healthy_time", d)
			}
		case u.key == "parallelism" && v == "0":
			s.drop(u.line, key, "Cube does not support unlimited parallelism",
				"set max_parallel to the same value as count")
		case u.key == "parallelism" && v != "1":
			if n, ok := s.number(u.value, s.path+"."+key); ok {
				set("max_parallel", n)
			}
		case u.key == "order" && (v == api.OrderStartFirst || v == api.OrderStopFirst):
			set("order", quote(v))
		case u.key == "failure_action" && v == "rollback":
			set("auto_revert", "true")
		case u.key == "parallelism", u.key == "failure_action" && v == "pause": // these match Cube's defaults
		case u.key == "delay":
			s.drop(u.line, key, "Cube continues as soon as the new instance is healthy", "set min_healthy_time")
		case u.key == "failure_action":
			s.drop(u.line, key, "a deployment stops if an instance does not become healthy", "")
		default:
			s.drop(u.line, key, "Cube has no equivalent setting", "")
		}
	}
}
