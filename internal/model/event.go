package model

import (
	"strconv"

	"cube/api"
)

// EventType is the type of an event. The names in eventTypes are persisted in snapshots and must never change.
type EventType uint8

const (
	EventNone EventType = iota
	EventSubmitted
	EventScaled
	EventStopped
	EventTagged
	EventPurged
	EventEvalCreated
	EventUnplaced
	EventEvaluated
	EventStopRequested
	EventPlaced
	EventUpdated
	EventStopping
	EventStarted
	EventHealthy
	EventUnhealthy
	EventRestarted
	EventCompleted
	EventTerminated
	EventKilled
	EventFailed
	EventLost
	EventRegistered
	EventReady
	EventDown
	EventEligible
	EventIneligible
	EventDeregistered
	EventDeployment
	EventDraining
	EventDrained
	EventChanged
	EventLaunched
	EventSkipped
	EventCertificate
	EventFault
	EventRouteFailing
	EventRouteRecovered
	EventRecovered
	EventDNSAdded
	EventDNSRemoved
	eventTypeCount
)

// eventType describes an event type.
type eventType struct {
	name       string
	topic      api.Topic
	inTimeline bool // whether the event appears in the job's timeline
}

// eventTypes is indexed by EventType. When adding a type, also add a message for it to the wording package.
var eventTypes = [eventTypeCount]eventType{
	EventSubmitted:     {"submitted", api.TopicJob, true}, // a submission or revert created a new version
	EventScaled:        {"scaled", api.TopicJob, true},
	EventStopped:       {"stopped", api.TopicJob, true},
	EventTagged:        {"tagged", api.TopicJob, true},
	EventPurged:        {"purged", api.TopicJob, false},
	EventEvalCreated:   {"eval-created", api.TopicEvaluation, false},  // an evaluation was created
	EventUnplaced:      {"unplaced", api.TopicEvaluation, true},       // the scheduler could not place all instances
	EventEvaluated:     {"evaluated", api.TopicEvaluation, false},     // the evaluation was closed
	EventStopRequested: {"stop-requested", api.TopicAllocation, true}, // a user asked to replace an instance
	EventPlaced:        {"placed", api.TopicAllocation, true},
	EventUpdated:       {"updated", api.TopicAllocation, true},  // the instance was updated in place
	EventStopping:      {"stopping", api.TopicAllocation, true}, // the scheduler decided to stop the instance
	EventStarted:       {"started", api.TopicAllocation, true},
	EventHealthy:       {"healthy", api.TopicAllocation, true},
	EventUnhealthy:     {"unhealthy", api.TopicAllocation, true},
	EventRestarted:     {"restarted", api.TopicAllocation, true},  // the client restarted the instance
	EventCompleted:     {"completed", api.TopicAllocation, true},  // the instance ran to completion
	EventTerminated:    {"terminated", api.TopicAllocation, true}, // the instance was stopped on request
	EventKilled:        {"killed", api.TopicAllocation, true},     // see reason.Killed
	EventFailed:        {"failed", api.TopicAllocation, true},     // failed permanently
	EventLost:          {"lost", api.TopicAllocation, true},       // the instance's node went down
	EventRecovered:     {"recovered", api.TopicAllocation, true},  // a lost instance turned out to be running
	EventRegistered:    {"registered", api.TopicNode, false},
	EventReady:         {"ready", api.TopicNode, false},
	EventDown:          {"down", api.TopicNode, false},
	EventEligible:      {"eligible", api.TopicNode, false},
	EventIneligible:    {"ineligible", api.TopicNode, false},
	EventDeregistered:  {"deregistered", api.TopicNode, false},
	// A deployment started or ended, or a user changed it.
	EventDeployment: {"deployment", api.TopicDeployment, true},
	EventDraining:   {"draining", api.TopicNode, false}, // a drain started, changed or reached its deadline
	EventDrained:    {"drained", api.TopicNode, false},  // the drain is complete
	EventChanged:    {"changed", api.TopicNode, false},  // the node's properties changed without a restart
	// Launches aren't stored in the parent's timeline. They are derived from the child jobs instead.
	EventLaunched: {"launched", api.TopicJob, false},
	EventSkipped:  {"skipped", api.TopicJob, false}, // a scheduled launch was skipped

	EventCertificate: {"certificate", api.TopicJob, true}, // a route's certificate was issued or needs attention
	EventFault:       {"fault", api.TopicNode, false},     // see Node.Unhealthy

	EventRouteFailing:   {"route-failing", api.TopicJob, true},
	EventRouteRecovered: {"route-recovered", api.TopicJob, true},

	EventDNSAdded:   {"dns-added", api.TopicNode, false},
	EventDNSRemoved: {"dns-removed", api.TopicNode, false},
}

// EventTypes returns all event types.
func EventTypes() []EventType {
	all := make([]EventType, 0, eventTypeCount-1)
	for t := EventNone + 1; t < eventTypeCount; t++ {
		all = append(all, t)
	}
	return all
}

func (t EventType) String() string {
	if t > EventNone && t < eventTypeCount {
		return eventTypes[t].name
	}
	return strconv.Itoa(int(t))
}

// MarshalText implements encoding.TextMarshaler.
func (t EventType) MarshalText() ([]byte, error) { return []byte(t.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (t *EventType) UnmarshalText(b []byte) error {
	for i := EventNone + 1; i < eventTypeCount; i++ {
		if eventTypes[i].name == string(b) {
			*t = i
			return nil
		}
	}
	return api.Errorf(api.CodeInvalid, "unknown event type %.40q", b)
}

// Topic returns the topic that t belongs to, or "" if t is unknown.
func (t EventType) Topic() api.Topic {
	if t < eventTypeCount {
		return eventTypes[t].topic
	}
	return ""
}

// InTimeline reports whether events of this type appear in a job's timeline.
func (t EventType) InTimeline() bool { return t < eventTypeCount && eventTypes[t].inTimeline }

// Event records a single state change. Events are derived from log entries, so all servers record the same events in
// the same order. Fields that do not apply to the event type are left zero.
type Event struct {
	Type       EventType
	Index      uint64
	At         int64      // Unix nanoseconds, from the leader's clock
	Job        string     `json:",omitempty"`
	Task       string     `json:",omitempty"`
	Slot       uint32     `json:",omitempty"` // instance number within Task
	Times      uint32     `json:",omitempty"` // number of restarts for EventRestarted; 0 is treated as 1
	Version    uint64     `json:",omitempty"` // job version
	Node       string     `json:",omitempty"` // node ID
	Allocation api.ID     `json:",omitempty"`
	Evaluation api.ID     `json:",omitempty"` // evaluation that caused the event
	Cause      string     `json:",omitempty"` // what triggered the evaluation, such as CauseRegister
	By         string     `json:",omitempty"` // user who caused the event
	Detail     api.Reason `json:",omitempty"`
}

// TimelineEntry returns a timeline entry containing only this event.
func (e *Event) TimelineEntry() TimelineEntry {
	m := TimelineEntry{Event: *e, Since: e.At, Count: max(1, e.Times)}
	if e.Task != "" {
		m.Slots = []api.Span{{From: e.Slot, To: e.Slot}}
	}
	if e.Node != "" {
		m.Nodes = []string{e.Node}
	}
	return m
}

// TimelineEntry is an entry in a job's timeline. It represents a single event or a burst of similar events.
type TimelineEntry struct {
	Event                  // the latest event
	Since      int64       // time of the first event
	Count      uint32      // number of events
	Slots      []api.Span  `json:",omitempty"` // affected instance numbers within Task, sorted
	Nodes      []string    `json:",omitempty"` // node IDs, sorted
	Incomplete TimelineGap `json:",omitempty"`
}

// TimelineGap is a bitmask indicating which lists in a TimelineEntry were truncated.
type TimelineGap uint8

const (
	GapSlots TimelineGap = 1 << iota
	GapNodes
)
