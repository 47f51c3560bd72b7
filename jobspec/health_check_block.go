package jobspec

import (
	"errors"
	"strings"

	"cube/api"
)

// readChecks reads the health checks. The task's ports must already have been read.
func (p *parser) readChecks(b *body, t *api.Task) {
	const maxThreshold = 1000 // maximum number of consecutive results
	taskValid := !b.hasErrors()
	b.each("check", 1, func(r *body) {
		kind := ""
		r.text("type", &kind)
		c := api.CheckType(kind).Defaults(r.block.Labels[0])
		if err := api.CheckName(c.Name); err != nil {
			p.addf(r.block.LabelRanges[0], "check name %.80q %s", c.Name, err)
		}
		c.Type = api.CheckType(kind)
		r.text("port", &c.Port)
		r.text("path", &c.Path)
		r.text("method", &c.Method)
		r.stringMap("headers", &c.Headers, 0)
		r.text("body", &c.Body)
		r.hideIn(&t.SensitiveValues, "check."+c.Name+".")
		r.stringList("command", &c.Command, hideSensitive)
		r.duration("interval", &c.Interval)
		r.positiveDuration("timeout", &c.Timeout, "use the default")
		r.duration("start_period", &c.StartPeriod)
		r.integer("success_before_passing", &c.SuccessBeforePassing, 1, maxThreshold)
		r.integer("failures_before_critical", &c.FailuresBeforeCritical, 1, maxThreshold)
		r.integer("restart_after", &c.RestartAfter, 0, maxThreshold)
		r.boolean("routing_only", &c.RoutingOnly)
		r.finish()
		if taskValid && !r.hasErrors() {
			stub := api.DefaultTask("x")
			stub.Image = "x"
			stub.Ports = t.Ports
			stub.Checks = []api.Check{c}
			// Errors in the ports are reported later, together with the rest of the task.
			var fault *api.FieldError
			err := checkTask(stub, api.JobService)
			if errors.As(err, &fault) && strings.HasPrefix(fault.Path[1], "check") {
				r.reportError(err, 2)
			}
		}
		t.Checks = append(t.Checks, c)
	})
}
