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
	Job        string    `json:",omitempty"` // in a timeline, the failure of a run has the run's name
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
	Events(ctx context.Context, r EventRequest, take func(EventBatch) error) error
	JobTimeline(ctx context.Context, name string, q Query) ([]*EventView, ReadMeta, error)
}

// EventHeartbeat is the maximum time between two batches in a stream. If there are no events, an empty batch is sent to
// report the index.
const EventHeartbeat = 10 * time.Second
