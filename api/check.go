package api

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"cube/api/brief"
)

// HealthStatus is the result of an instance's health checks. It is HealthUnknown for instances that are not running.
type HealthStatus uint8

const (
	HealthUnknown HealthStatus = iota // the instance is not running or has no check results yet
	// The instance has been running for min_healthy_time and is passing all of its checks.
	HealthHealthy
	HealthUnhealthy // a check is critical, so the instance must not receive requests
)

var healthNames = [...]string{"unknown", "healthy", "unhealthy"}

func (h HealthStatus) String() string { return enumString(h, healthNames[:]) }

// MarshalText implements encoding.TextMarshaler.
func (h HealthStatus) MarshalText() ([]byte, error) { return []byte(h.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (h *HealthStatus) UnmarshalText(b []byte) error {
	return enumParse(h, b, healthNames[:], "health")
}

// CheckType is the protocol that a health check uses.
type CheckType string

const (
	// The check sends an HTTP request and passes if the status code is between 200 and 399.
	CheckHTTP  CheckType = "http"
	CheckHTTPS CheckType = "https" // The check is like CheckHTTP, over TLS. It accepts any certificate.
	CheckTCP   CheckType = "tcp"   // The check passes if it can open a TCP connection.
	// The check calls grpc.health.v1.Health/Check and passes if the server's overall status is SERVING.
	CheckGRPC CheckType = "grpc"
	CheckExec CheckType = "exec" // The check runs a command in the instance and passes if the exit code is 0.
	// The check is the image's HEALTHCHECK, whose settings replace those that are 0. It passes if the image has none.
	CheckImage CheckType = "image"
)

// CheckTypes returns all supported check types.
func CheckTypes() []CheckType {
	return []CheckType{CheckHTTP, CheckHTTPS, CheckTCP, CheckGRPC, CheckExec, CheckImage}
}

// RunsCommand reports whether a check of this type runs in the instance, instead of connecting to a port.
func (t CheckType) RunsCommand() bool { return t == CheckExec || t == CheckImage }

// Defaults returns a check with the defaults for this type. It doesn't set the type itself.
func (t CheckType) Defaults(name string) Check {
	if t == CheckImage {
		return Check{Name: name, SuccessBeforePassing: DefaultSuccessBeforePassing}
	}
	return DefaultCheck(name)
}

// withoutTLS returns CheckHTTP for CheckHTTPS, because both have the same keys. It returns other types unchanged.
func (t CheckType) withoutTLS() CheckType {
	if t == CheckHTTPS {
		return CheckHTTP
	}
	return t
}

// Check defines a health check that periodically probes each of a task's instances. An instance is healthy if all its
// checks pass (readiness). If RestartAfter is set, a failing check also restarts the instance (liveness).
type Check struct {
	Name    string            // required
	Type    CheckType         // required
	Port    string            `json:",omitempty"` // port label; defaults to the task's only TCP port
	Path    string            `json:",omitempty"` // HTTP checks only
	Method  string            `json:",omitempty"` // HTTP checks only
	Headers map[string]string `json:",omitempty"` // HTTP checks only
	Body    string            `json:",omitempty"` // HTTP checks only
	Command []string          `json:",omitempty"` // exec checks only: the program and its arguments

	Interval time.Duration // time from the start of one probe to the start of the next
	Timeout  time.Duration // probe timeout; defaults to the smaller of DefaultCheckTimeout and Interval
	// StartPeriod is the grace period after startup during which failures are ignored. Until the first probe passes,
	// probes run every second, so that a new instance becomes healthy quickly.
	StartPeriod            time.Duration
	SuccessBeforePassing   int // number of consecutive successes before the check passes
	FailuresBeforeCritical int // number of consecutive failures before the check is critical
	RestartAfter           int // consecutive failures that trigger a restart; 0 disables restarts
	// RoutingOnly makes the check decide whether the instance gets traffic, but not whether it is healthy.
	RoutingOnly bool `json:",omitempty"`
}

// MaxChecks is the maximum number of checks in a task.
const MaxChecks = 16

// UnmarshalJSON applies defaults for missing keys and rejects unknown keys.
func (c *Check) UnmarshalJSON(b []byte) error {
	type plain Check // avoids infinite recursion
	var given struct{ Type CheckType }
	_ = json.Unmarshal(b, &given) // DecodeJSON has the better message.
	p := plain(given.Type.Defaults(""))
	if err := DecodeJSON(b, &p); err != nil {
		return err
	}
	*c = Check(p)
	return nil
}

// canonicalizeChecks sets defaults that depend on the task.
func (t *Task) canonicalizeChecks() {
	port := onlyLabel(t.tcpPorts())
	slices.SortStableFunc(t.Checks, func(a, b Check) int { return cmp.Compare(a.Name, b.Name) })
	for i := range t.Checks {
		c := &t.Checks[i]
		if c.Port == "" && !c.Type.RunsCommand() {
			c.Port = port
		}
		if c.Type.withoutTLS() == CheckHTTP {
			c.Path, c.Method = cmp.Or(c.Path, "/"), strings.ToUpper(cmp.Or(c.Method, "GET"))
		}
		if c.Timeout == 0 && c.Type != CheckImage {
			c.Timeout = min(DefaultCheckTimeout, c.Interval)
		}
	}
}

func (t *Task) validateChecks() error {
	if len(t.Checks) > MaxChecks {
		return tooMany("", "checks", MaxChecks, len(t.Checks))
	}
	for i := range t.Checks {
		c := &t.Checks[i]
		block := fmt.Sprintf("check %q", c.Name)
		if err := CheckName(c.Name); err != nil {
			return errorAt(block, "check name %.80q %w", c.Name, err)
		}
		if i > 0 && t.Checks[i-1].Name == c.Name {
			return errorAt(block, "check %q is defined twice", c.Name)
		}
		if c.Type == CheckImage {
			if err := t.validateImageCheck(c); err != nil {
				return inBlock(block, err)
			}
			c = new(c.WithImage(Check{})) // Fill in defaults, so that unset keys pass the validation below.
		}
		validatePort := func() error { return c.validatePort(t) }
		for _, check := range []func() error{c.validateType, validatePort, c.validateRequest, c.validateTimes} {
			if err := check(); err != nil {
				return inBlock(block, err)
			}
		}
	}
	return nil
}

func (c *Check) validateType() error {
	switch {
	case c.Type == "":
		return errorAt("type", "type is required: must be one of %s", typeNames())
	case !slices.Contains(CheckTypes(), c.Type):
		return notOneOf("type", string(c.Type), typeNames())
	case c.RoutingOnly && c.RestartAfter > 0:
		return errorAt("restart_after", "restart_after is not allowed with routing_only, which may fail on a healthy instance: use a second check")
	case c.Type == CheckExec && len(c.Command) == 0:
		return errorAt("command", "command is required for exec checks, for example [\"pg_isready\"]")
	}
	// Reject keys that belong to another check type. The order matches the documentation.
	for _, field := range []struct {
		key  string
		set  bool
		owns CheckType
	}{
		{"path", c.Path != "", CheckHTTP}, {"method", c.Method != "", CheckHTTP},
		{"headers", len(c.Headers) > 0, CheckHTTP},
		{"body", c.Body != "", CheckHTTP}, {"command", len(c.Command) > 0, CheckExec},
	} {
		if field.set && c.Type.withoutTLS() != field.owns {
			return errorAt(field.key, "%s is only allowed in %s checks", field.key, field.owns)
		}
	}
	return nil
}

func typeNames() string {
	names := make([]string, 0, len(CheckTypes()))
	for _, t := range CheckTypes() {
		names = append(names, string(t))
	}
	return strings.Join(names, ", ")
}

func (c *Check) validatePort(t *Task) error {
	usesHTTPSOnPort := func(r Route) bool { return r.Port == c.Port && r.Protocol == RouteHTTPS }
	switch {
	case c.Type.RunsCommand() && c.Port != "":
		return errorAt("port", "port is not allowed in %s checks", c.Type)
	case c.Type.RunsCommand():
		return nil
	case len(t.Ports) == 0:
		return errorAt("port", "%s checks require a port, but the task defines none", c.Type)
	case t.IsUDP(c.Port) || len(t.tcpPorts()) == 0:
		return errorAt("port", "%s checks require a TCP port: use an exec check for UDP", c.Type)
	case c.Type == CheckHTTP && slices.ContainsFunc(t.Routes, usesHTTPSOnPort):
		return errorAt("type", `a route says that port %q speaks HTTPS: use type = "https"`, c.Port)
	}
	return checkPortLabel("a check", c.Port, t.tcpPorts())
}

func (c *Check) validateRequest() error {
	switch {
	case len(c.Command) > maxEntries:
		return tooMany("command", "command arguments", maxEntries, len(c.Command))
	case len(c.Command) > 0 && c.Command[0] == "":
		return errorAt("command", "command must start with a program name")
	case len(c.Headers) > maxEntries:
		return tooMany("headers", "headers", maxEntries, len(c.Headers))
	case len(c.Body) > maxValue:
		return errorAt("body", "body must be at most %d bytes, got %d", maxValue, len(c.Body))
	}
	for _, word := range c.Command {
		if err := checkArgument("command", word); err != nil {
			return err
		}
	}
	if c.Type.withoutTLS() != CheckHTTP {
		return nil
	}
	switch {
	case !strings.HasPrefix(c.Path, "/") || !printableUpTo(c.Path, maxText) || strings.ContainsAny(c.Path, " #"):
		return errorAt("path", "invalid path %.80q: use a path such as /health", c.Path)
	case !isHTTPToken(c.Method):
		return errorAt("method", "invalid HTTP method %.40q", c.Method)
	}
	for _, name := range sortedKeys(c.Headers) {
		value := c.Headers[name]
		switch {
		case !isHTTPToken(name):
			return errorAt("headers", "headers: invalid header name %.80q", name)
		case !printableUpTo(value, maxText):
			return inBlock("headers", errorAt(name, "%s must be at most %d bytes of printable text", name, maxText))
		}
	}
	return nil
}

func (c *Check) validateTimes() error {
	const limit = 1000 // upper bound on the success and failure thresholds
	switch {
	case c.Interval < minInterval || c.Interval > maxTimeout:
		return outOfRange("interval", minInterval, maxTimeout, c.Interval)
	case c.Timeout <= 0:
		return errorAt("timeout", "timeout must be positive, got %s", brief.Duration(c.Timeout))
	case c.Timeout > maxTimeout:
		return errorAt("timeout", "timeout must be at most %s, got %s", brief.Duration(maxTimeout), brief.Duration(c.Timeout))
	case c.StartPeriod < 0 || c.StartPeriod > maxTimeout:
		return outOfRange("start_period", 0, maxTimeout, c.StartPeriod)
	}
	thresholds := []struct {
		key   string
		value int
		least int
	}{
		{"success_before_passing", c.SuccessBeforePassing, 1},
		{"failures_before_critical", c.FailuresBeforeCritical, 1},
		{"restart_after", c.RestartAfter, 0},
	}
	for _, n := range thresholds {
		if n.value < n.least || n.value > limit {
			return outOfRange(n.key, n.least, limit, n.value)
		}
	}
	return nil
}

// DefaultChecks returns the TCP checks that a task gets if it has no check of its own: one for each routed or exposed
// port, or else one for its only TCP port. They are derived on demand and never stored. Batch jobs get none.
//
// For a task with an image check, they apply if the image has no HEALTHCHECK, and only to routed or exposed ports.
func (t *Task) DefaultChecks(jobType JobType) (checks []Check) {
	hasOwnChecks := len(t.Checks) > 0 && !t.HasImageCheck()
	if hasOwnChecks || jobType.Completes() {
		return nil
	}
	ports := t.tcpPorts()
	if len(ports) > 1 || t.HasImageCheck() {
		ports = slices.DeleteFunc(ports, func(p Port) bool { return !t.publishes(p.Label) })
	}
	for _, p := range ports {
		if len(checks) == MaxChecks {
			break
		}
		if p.NoCheck || p.Count > 0 {
			continue
		}
		c := DefaultCheck(p.Label)
		c.Type = CheckTCP
		c.Port = p.Label
		c.Timeout = DefaultCheckTimeout
		// Nobody has said how long the program needs to start, so it gets as long as a deployment would wait.
		c.StartPeriod = max(c.StartPeriod, t.Update.HealthyDeadline)
		checks = append(checks, c)
	}
	return checks
}

// UncheckedPublishedPorts returns the labels of the routed or exposed TCP ports to which none of the task's own checks
// connects, unless they have check = false.
func (t *Task) UncheckedPublishedPorts() (labels []string) {
	for _, p := range t.tcpPorts() {
		connects := func(c Check) bool { return c.Port == p.Label && !c.Type.RunsCommand() }
		wantsCheck := t.publishes(p.Label) && !p.NoCheck
		if wantsCheck && !slices.ContainsFunc(t.Checks, connects) {
			labels = append(labels, p.Label)
		}
	}
	return labels
}

// publishes reports whether a route or an exposed port leads to the port with the given label.
func (t *Task) publishes(label string) bool {
	return slices.ContainsFunc(t.Routes, func(r Route) bool { return r.Port == label }) ||
		slices.ContainsFunc(t.Exposes, func(e Expose) bool { return e.Port == label })
}

// HasImageCheck reports whether the task leaves its health check to its image.
func (t *Task) HasImageCheck() bool { return len(t.Checks) == 1 && t.Checks[0].Type == CheckImage }

func (t *Task) validateImageCheck(c *Check) error {
	switch {
	case TraitsOf(t.Driver).Program:
		return errorAt("type", "the %s driver has no image to take a check from", t.Driver)
	case len(t.Checks) > 1:
		return errorAt("type", "an image check must be the task's only check")
	case c.RoutingOnly:
		return errorAt("routing_only", "routing_only is not allowed in image checks")
	}
	return nil
}

// WithImage fills in the timing that an image check leaves open, from the image's check or else Docker's defaults.
func (c Check) WithImage(image Check) Check {
	const dockerDefault = 30 * time.Second
	usable := func(d time.Duration) time.Duration {
		return min(max(cmp.Or(d, dockerDefault), minInterval), maxTimeout)
	}
	c.Interval = cmp.Or(c.Interval, usable(image.Interval))
	c.Timeout = cmp.Or(c.Timeout, usable(image.Timeout))
	c.StartPeriod = cmp.Or(c.StartPeriod, min(max(image.StartPeriod, 0), maxTimeout))
	c.FailuresBeforeCritical = cmp.Or(c.FailuresBeforeCritical, max(image.FailuresBeforeCritical, 0),
		DefaultFailuresBeforeCritical)
	return c
}

// CheckAllowance returns how long a deployment waits for the task's exec or image checks to pass or fail. This may be
// longer than the default healthy_deadline. It is 0 if the task sets its own deadline.
func (t *Task) CheckAllowance() (longest time.Duration) {
	switch {
	case t.Update.HealthyDeadline != DefaultHealthyDeadline:
		return 0
	case t.HasImageCheck():
		return MaxDeploymentWait // Only the node knows the timing.
	}
	for _, c := range t.Checks {
		if c.Type == CheckExec && !c.RoutingOnly {
			longest = max(longest, c.StartPeriod+time.Duration(c.FailuresBeforeCritical+1)*(c.Interval+c.Timeout))
		}
	}
	return min(longest, MaxDeploymentWait)
}
