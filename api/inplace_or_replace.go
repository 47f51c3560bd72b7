package api

import (
	"bytes"
	"encoding/json"
	"slices"
)

// SameInstance reports whether an instance of task a can be updated to task b without being replaced. The count,
// placement, dependency, check, restart, update, drain and meta settings, among others, can be updated in place. See
// Task.instance for the full list.
func SameInstance(a, b *Task) bool { return sameJSON(a.instance(), b.instance()) }

// SameLineage reports whether batch instances that completed under task a still count as complete under task b. Unlike
// SameInstance, it also compares meta. The state machine calls it when applying log entries, so its behavior must not
// change between releases.
func SameLineage(a, b *Task) bool { return SameInstance(a, b) && sameJSON(a.Meta, b.Meta) }

// instance returns a copy of the task without the settings that can change while an instance is running.
func (t *Task) instance() *Task {
	c := *t
	c.Count = 0
	c.Scale = nil
	c.Constraints = nil
	c.Affinities = nil
	c.Spreads = nil
	c.Restart = Restart{}
	c.Reschedule = Reschedule{}
	c.Checks = nil
	c.Update = Update{}
	c.DependsOn = nil
	c.Release = nil
	c.Meta = nil
	c.ShutdownDelay = 0
	c.MaxRunDuration = 0
	c.Migrate = Migrate{}
	c.Disconnect = Disconnect{}
	c.Routes = nil
	c.Exposes = nil
	c.Drain = nil
	c.Ports = slices.Clone(c.Ports)
	for i := range c.Ports {
		c.Ports[i].At = 0
		c.Ports[i].OnUnhealthy = ""
		c.Ports[i].NoCheck = false
	}
	c.Templates = withoutLiveContent(c.Templates)
	c.Parts = slices.Clone(c.Parts)
	for i := range c.Parts {
		c.Parts[i].Templates = withoutLiveContent(c.Parts[i].Templates)
	}
	if d := c.EphemeralDisk; d != nil && d.Move != "" {
		c.EphemeralDisk = &EphemeralDisk{Destination: d.Destination, Sticky: d.Sticky}
	}
	return &c
}

// sameJSON compares the JSON encodings of a and b, so nil equals an empty map and 3 equals 3.0.
func sameJSON(a, b any) bool {
	x, errX := json.Marshal(a)
	y, errY := json.Marshal(b)
	return errX == nil && errY == nil && bytes.Equal(x, y)
}

// SameTask reports whether two tasks are equal.
func SameTask(a, b *Task) bool { return sameJSON(a, b) }
