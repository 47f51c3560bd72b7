package instance

import (
	"time"

	"cube/api"
	"cube/client/driver"
)

// An image check starts as a placeholder, whose probe asks the driver for the image's HEALTHCHECK. The answer turns it
// into an exec check, or removes it. The answer is not saved, so a new agent asks again.

// ImageInspected answers the probe of an image check.
type ImageInspected struct {
	Key   driver.Key
	Check *api.Check // nil if the image has none
}

func (p *Policy) withImageCheck(checks []api.Check) *Policy {
	out := *p
	out.Checks = checks
	out.WithDefaultChecks = nil
	out.withoutImageCheck = p
	return &out
}

// ForImage returns the variant of the policy for what is known about the allocation's image. p may be nil.
func (p *Policy) ForImage(a *Allocation) *Policy {
	if p == nil || p.withoutImageCheck == nil {
		return p
	}
	var c api.Check
	image := a.s.image
	switch {
	case image.Key != a.Key():
		c = api.DefaultCheck(p.Checks[0].Name)
		c.Type = api.CheckImage
	case image.Check == nil:
		return p.withoutImageCheck
	default:
		c = p.Checks[0].WithImage(*image.Check)
		c.Type, c.Command = api.CheckExec, image.Check.Command
	}
	out := *p
	out.Checks = []api.Check{c}
	return &out
}

func (e ImageInspected) record(a *State, _ *Policy, _ time.Time) {
	if e.Key == a.Key() && a.image.Key != e.Key {
		a.image = e
		a.health = nil
	}
}

// inspectionTime returns when to ask for the image's check. The answer also proves that the container still runs.
// That matters most at the end of a short min_healthy_time, because a busy engine may not have reported a crash yet.
func (a *State) inspectionTime(p *Policy) time.Time {
	return time.UnixMilli(a.Status.StartedAt).Add(min(p.MinHealthy, startInterval))
}
