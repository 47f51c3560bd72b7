package api

import (
	"context"
	"time"
)

// Topic is the kind of object that an event is about.
type Topic string

const (
	TopicJob        Topic = "job"
	TopicEvaluation Topic = "evaluation"
	TopicAllocation Topic = "allocation"
	TopicNode       Topic = "node"
	TopicDeployment Topic = "deployment"
)

// Topics returns all event topics.
func Topics() []Topic {
	return []Topic{TopicJob, TopicDeployment, TopicEvaluation, TopicAllocation, TopicNode}
}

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
	eventTypeCount
)

// eventType describes an event type.
type eventType struct {
	name       string
	topic      Topic
	inTimeline bool // whether the event appears in the job's timeline
}

// eventTypes is indexed by EventType. When adding a type, also add a message for it to the wording package.
var eventTypes = [eventTypeCount]eventType{
	EventSubmitted:     {"submitted", TopicJob, true}, // a submission or revert created a new version
	EventScaled:        {"scaled", TopicJob, true},
	EventStopped:       {"stopped", TopicJob, true},
	EventTagged:        {"tagged", TopicJob, true},
	EventPurged:        {"purged", TopicJob, false},
	EventEvalCreated:   {"eval-created", TopicEvaluation, false},  // an evaluation was created
	EventUnplaced:      {"unplaced", TopicEvaluation, true},       // the scheduler could not place all instances
	EventEvaluated:     {"evaluated", TopicEvaluation, false},     // the evaluation was closed
	EventStopRequested: {"stop-requested", TopicAllocation, true}, // a user asked to replace an instance
	EventPlaced:        {"placed", TopicAllocation, true},
	EventUpdated:       {"updated", TopicAllocation, true},  // the instance was updated in place
	EventStopping:      {"stopping", TopicAllocation, true}, // the scheduler decided to stop the instance
	EventStarted:       {"started", TopicAllocation, true},
	EventHealthy:       {"healthy", TopicAllocation, true},
	EventUnhealthy:     {"unhealthy", TopicAllocation, true},
	EventRestarted:     {"restarted", TopicAllocation, true},  // the client restarted the instance
	EventCompleted:     {"completed", TopicAllocation, true},  // the instance ran to completion
	EventTerminated:    {"terminated", TopicAllocation, true}, // the instance was stopped on request
	EventKilled:        {"killed", TopicAllocation, true},     // see reason.Killed
	EventFailed:        {"failed", TopicAllocation, true},     // failed permanently
	EventLost:          {"lost", TopicAllocation, true},       // the instance's node went down
	EventRegistered:    {"registered", TopicNode, false},
	EventReady:         {"ready", TopicNode, false},
	EventDown:          {"down", TopicNode, false},
	EventEligible:      {"eligible", TopicNode, false},
	EventIneligible:    {"ineligible", TopicNode, false},
	EventDeregistered:  {"deregistered", TopicNode, false},
	EventDeployment:    {"deployment", TopicDeployment, true}, // A deployment started or ended, or a user changed it.
	EventDraining:      {"draining", TopicNode, false},        // a drain started, changed or reached its deadline
	EventDrained:       {"drained", TopicNode, false},         // the drain is complete
	EventChanged:       {"changed", TopicNode, false},         // the node's properties changed without a restart
	// Launches aren't stored in the parent's timeline. They are derived from the child jobs instead.
	EventLaunched: {"launched", TopicJob, false},
	EventSkipped:  {"skipped", TopicJob, false}, // a scheduled launch was skipped

	EventCertificate: {"certificate", TopicJob, true}, // a route's certificate was issued or needs attention
	EventFault:       {"fault", TopicNode, false},     // see Node.Unhealthy

	EventRouteFailing:   {"route-failing", TopicJob, true},
	EventRouteRecovered: {"route-recovered", TopicJob, true},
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
	return enumString(t, nil)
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
	return Errorf(CodeInvalid, "unknown event type %.40q", b)
}

// Topic returns the topic that t belongs to, or "" if t is unknown.
func (t EventType) Topic() Topic {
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
	At         int64  // Unix nanoseconds, from the leader's clock
	Job        string `json:",omitempty"`
	Task       string `json:",omitempty"`
	Slot       uint32 `json:",omitempty"` // instance number within Task
	Times      uint32 `json:",omitempty"` // number of restarts for EventRestarted; 0 is treated as 1
	Version    uint64 `json:",omitempty"` // job version
	Node       string `json:",omitempty"` // node ID
	Allocation ID     `json:",omitempty"`
	Evaluation ID     `json:",omitempty"` // evaluation that caused the event
	Cause      string `json:",omitempty"` // what triggered the evaluation, such as CauseRegister
	By         string `json:",omitempty"` // user who caused the event
	Detail     Reason `json:",omitempty"`
}

// TimelineEntry returns a timeline entry containing only this event.
func (e *Event) TimelineEntry() TimelineEntry {
	m := TimelineEntry{Event: *e, Since: e.At, Count: max(1, e.Times)}
	if e.Task != "" {
		m.Slots = []Span{{e.Slot, e.Slot}}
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
	Slots      []Span      `json:",omitempty"` // affected instance numbers within Task, sorted
	Nodes      []string    `json:",omitempty"` // node IDs, sorted
	Incomplete TimelineGap `json:",omitempty"`
}

// TimelineGap is a bitmask indicating which lists in a TimelineEntry were truncated.
type TimelineGap uint8

const (
	GapSlots TimelineGap = 1 << iota
	GapNodes
)

// Span is an inclusive range of slots.
type Span struct{ From, To uint32 }

// EventView is the API and CLI representation of an event or a group of similar events. Text is meant for display;
// programs should use the other fields.
type EventView struct {
	Index      uint64
	At         time.Time `json:",omitzero"` // time of the latest event, according to the leader's clock
	Since      time.Time `json:",omitzero"` // time of the first event, if there are several
	Topic      Topic     `json:",omitempty"`
	Type       string    `json:",omitempty"`
	Text       string    `json:",omitempty"`
	Job        string    `json:",omitempty"`
	Task       string    `json:",omitempty"`
	Instances  string    `json:",omitempty"` // web[1] or web[0..11]; "" if there are too many to list
	Slots      []Span    `json:",omitempty"` // the instance numbers in Instances
	Count      int       `json:",omitempty"` // number of events, if more than one
	Version    uint64    `json:",omitempty"`
	Nodes      []string  `json:",omitempty"` // node names
	NodeIDs    []string  `json:",omitempty"`
	Allocation string    `json:",omitempty"` // allocation ID from the latest event
	Evaluation string    `json:",omitempty"` // evaluation that caused the event
	Cause      string    `json:",omitempty"` // what triggered the evaluation
	By         string    `json:",omitempty"` // user who caused the event
	Detail     string    `json:",omitempty"`
	Failed     bool      `json:",omitempty"` // the event is the failure of a deployment
}

// EventRequest selects events.
type EventRequest struct {
	// Namespace, if set, omits the events of jobs in other namespaces. Node events are not affected.
	Namespace string

	Topics []Topic // empty selects all topics
	Job    string  // empty selects all jobs
	Node   string  // name or ID prefix; empty selects all nodes
	// After, if set, limits the results to events with a higher index. The request fails with CodeTooOld if any of
	// those events have already been discarded.
	After *uint64
	// Tail is the number of past events to send first, or -1 for all. It is ignored if the After field is set.
	Tail   int
	Follow bool // keep streaming new events
}

// EventBatch contains all matching events up to a given index. Events from the same log entry are never split across
// batches. An empty batch means that there were no events.
type EventBatch struct {
	Index  uint64
	Events []*EventView
}

// Events is the API for reading cluster events.
type Events interface {
	// Events streams the selected events, passing each batch to the callback. It returns nil after the last event, or
	// an error if the callback fails or ctx is done. Any server can serve the request from its local state. If the
	// consumer falls too far behind, Events returns CodeTooOld.
	Events(ctx context.Context, r EventRequest, take func(EventBatch) error) error
	// JobTimeline returns the job's most recent events, oldest first, up to timeline.MaxEntries. For a
	// periodic or parameterized job, the timeline also covers any child jobs that still exist. If the most recent
	// scheduled launch was skipped, that is included too.
	JobTimeline(ctx context.Context, name string, q Query) ([]*EventView, ReadMeta, error)
}

// EventHeartbeat is the maximum time between two batches in a stream. If there are no events, an empty batch is sent to
// report the index.
const EventHeartbeat = 10 * time.Second
