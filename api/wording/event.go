package wording

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"cube/api"
	"cube/api/brief"
	"cube/api/reason"
	"cube/internal/model"
)

// Event converts a timeline entry or a single event for display. The name callback resolves node IDs to names.
func Event(m *model.TimelineEntry, ids model.IDText, name func(id string) string) *api.EventView {
	v := &api.EventView{
		Index: m.Index, At: time.Unix(0, m.At).UTC(), Topic: m.Type.Topic(), Type: m.Type.String(), Job: m.Job,
		Task:    m.Task,
		Version: m.Version, NodeIDs: m.Nodes, Cause: m.Cause, By: m.By, Detail: Reason(m.Detail),
		Failed: deploymentFailed(m)}
	if m.Since != m.At {
		v.Since = time.Unix(0, m.Since).UTC()
	}
	if m.Count > 1 {
		v.Count = int(m.Count)
	}
	if m.Task != "" && m.Incomplete&model.GapSlots == 0 {
		v.Instances = instances(m)
		v.Slots = m.Slots
	}
	for _, id := range m.Nodes {
		v.Nodes = append(v.Nodes, name(id))
	}
	if m.Allocation != 0 {
		v.Allocation = ids.Format(m.Allocation)
	}
	if m.Evaluation != 0 {
		v.Evaluation = ids.Format(m.Evaluation)
	}
	what, why := describe(m, v.Nodes)
	v.Text = what
	if why != "" {
		v.Text += ": " + why
	}
	return v
}

// FailedRun is the text of a failed run in the timeline of the job that has launched it.
func FailedRun(r api.Run) string {
	return "run " + r.Name + " failed: " + cmp.Or(r.Message, "its node has been removed, or it has found none in time")
}

// describe returns the text of an event and its reason, if known.
func describe(m *model.TimelineEntry, nodes []string) (what, why string) {
	detail := Reason(m.Detail)
	switch m.Type.Topic() {
	case api.TopicNode:
		return "node " + strings.Join(nodes, ", ") + " " + nodeVerbs[m.Type] + byUser(m), detail
	case api.TopicAllocation:
		return describeInstances(m, nodes, detail)
	}
	switch m.Type {
	case model.EventSubmitted:
		return fmt.Sprintf("version %d submitted%s", m.Version, byUser(m)), detail
	case model.EventScaled:
		return "scaled " + detail + byUser(m), ""
	case model.EventStopped:
		return "job stopped" + byUser(m), ""
	case model.EventPurged:
		return "job purged" + byUser(m), ""
	case model.EventEvalCreated:
		return "evaluation created", causeText(m)
	case model.EventEvaluated:
		return "evaluation " + detail, ""
	case model.EventUnplaced:
		if parts := reason.Parts(m.Detail); len(parts) > 1 && !parts[1].Is(reason.Unplaced) {
			return severalTasks(parts), ""
		}
	}
	// For deployment, tag and placement failure events, the first part of the detail says what happened and the
	// remaining parts say why.
	parts := reasonTexts(m.Detail)
	if len(parts) == 0 {
		return m.Type.String() + byUser(m), ""
	}
	return parts[0] + byUser(m), strings.Join(parts[1:], "; ")
}

var nodeVerbs = map[model.EventType]string{
	model.EventRegistered:   "registered",
	model.EventReady:        "is ready",
	model.EventDown:         "is down",
	model.EventFault:        "is unhealthy",
	model.EventEligible:     "is eligible again",
	model.EventIneligible:   "is no longer eligible",
	model.EventDeregistered: "was removed",
	model.EventDraining:     "is draining",
	model.EventDrained:      "is drained",
	model.EventChanged:      "changed",
	model.EventDNSAdded:     "is in DNS",
	model.EventDNSRemoved:   "was taken out of DNS",
}

// describeInstances is like describe, but for instance events.
func describeInstances(m *model.TimelineEntry, nodes []string, detail string) (what, why string) {
	who := subject(m)
	is := func(health string) string {
		if times := repeats(m); times != "" {
			return who + " became " + health + times
		}
		if m.Incomplete&model.GapSlots == 0 && distinctInstances(m) == 1 {
			return who + " is " + health
		}
		return who + " are " + health
	}
	switch m.Type {
	case model.EventStopRequested:
		return "replacement of " + who + " requested" + byUser(m), ""
	case model.EventPlaced:
		return who + " placed" + repeats(m) + onNodes(m, nodes), causeText(m)
	case model.EventStarted:
		return who + " started" + repeats(m) + onNodes(m, nodes), ""
	case model.EventRecovered:
		return who + " recovered without a restart" + repeats(m), "the node is back"
	case model.EventUpdated:
		return fmt.Sprintf("%s updated to version %d without a restart%s", who, m.Version, repeats(m)), ""
	case model.EventStopping:
		return "stopping " + who + repeats(m), detail
	case model.EventTerminated:
		return who + " stopped" + repeats(m), detail
	case model.EventKilled:
		if times := repeats(m); times != "" {
			return who + "," + times, detail
		}
		return who, detail
	case model.EventHealthy:
		return is("healthy"), detail
	case model.EventUnhealthy:
		return is("unhealthy"), detail
	}
	// This covers restarted, completed, failed and lost instances.
	return who + " " + m.Type.String() + repeats(m), detail
}

// subject returns the instance names, or a count if there are too many to list.
func subject(m *model.TimelineEntry) string {
	switch {
	case m.Incomplete&model.GapSlots == 0:
		return instances(m)
	case m.Type == model.EventRestarted:
		return "instances of " + m.Task
	}
	return fmt.Sprintf("%d instances of %s", max(distinctInstances(m), m.Count), m.Task)
}

// instances returns the names of the instances, such as "web[1]" or "web[0..2,5]".
func instances(m *model.TimelineEntry) string {
	var b strings.Builder
	for i, s := range m.Slots {
		if i > 0 {
			b.WriteByte(',')
		}
		b.WriteString(strconv.FormatUint(uint64(s.From), 10))
		if s.To > s.From {
			fmt.Fprintf(&b, "..%d", s.To)
		}
	}
	name := m.Job
	if api.ShortName(m.Job) != m.Task {
		name = m.Job + "/" + m.Task
	}
	return name + "[" + b.String() + "]"
}

func distinctInstances(m *model.TimelineEntry) (n uint32) {
	for _, s := range m.Slots {
		n += s.To - s.From + 1
	}
	return n
}

// repeats returns " 3 times in 5m" if the event happened more than once to each instance.
func repeats(m *model.TimelineEntry) string {
	named := m.Incomplete&model.GapSlots == 0
	if !named && m.Type != model.EventRestarted {
		return ""
	}
	if named && m.Count <= distinctInstances(m) {
		return ""
	}
	text := fmt.Sprintf(" %d times", m.Count)
	if d := time.Duration(m.At - m.Since).Round(time.Second); d > 0 {
		text += " in " + brief.Duration(d)
	}
	return text
}

// onNodes returns " on n1, n2", or the number of nodes if there are more than three.
func onNodes(m *model.TimelineEntry, nodes []string) string {
	switch {
	case len(nodes) == 0:
		return ""
	case m.Incomplete&model.GapNodes != 0:
		return fmt.Sprintf(" on more than %d nodes", len(nodes))
	case len(nodes) > 3:
		return fmt.Sprintf(" on %d nodes", len(nodes))
	}
	return " on " + strings.Join(nodes, ", ")
}

func byUser(m *model.TimelineEntry) string {
	if m.By == "" {
		return ""
	}
	return " by " + m.By
}

// causeText describes what triggered an evaluation or placement. The event's detail takes precedence over its cause
// because it is more specific.
func causeText(m *model.TimelineEntry) string {
	if m.Detail != "" {
		return Reason(m.Detail)
	}
	switch m.Cause {
	case api.CauseRegister, api.CauseRevert, api.CauseLaunch, api.CauseOneOff:
		return fmt.Sprintf("version %d", m.Version)
	case api.CauseUpdate:
		return fmt.Sprintf("update to version %d", m.Version)
	}
	if m.Cause == api.CauseAllocEnded || m.Cause == api.CauseNodeDown {
		return Cause(m.Cause)
	}
	return Cause(m.Cause) + byUser(m)
}

// causes maps each evaluation cause to its description.
var causes = map[string]string{
	api.CauseRegister:   "new version submitted",
	api.CauseStop:       "job stopped",
	api.CauseAllocStop:  "instance replacement requested",
	api.CauseNodeDown:   "a node went down",
	api.CauseNodeUp:     "a node became available",
	api.CauseReconnect:  "a disconnected node reconnected",
	api.CauseDrain:      "a drain started or was cancelled",
	api.CauseRebalance:  "rebalancing",
	api.CauseAllocEnded: "an instance exited",
	api.CauseUpdate:     "deployment in progress",
	api.CauseLaunch:     "started on schedule or dispatched",
	api.CauseOneOff:     "a release step or a fresh container",
	api.CauseRevert:     "rolled back to an earlier version",
	api.CauseScale:      "count changed",
	api.CauseSecret:     "secret changed",
	api.CauseRestart:    "restart requested",
	api.CauseDeployment: "deployment status changed",
	api.CauseVolumeMove: "volume move",
	api.CauseRelease:    "volume released",
	api.CausePreempted:  "preempted by a higher-priority job",
	api.CauseRestore:    "snapshot restored",
	api.CauseDenied:     "a node was denied an image",
}

// Cause describes why a job was evaluated, such as "a node went down". Unknown causes are returned unchanged.
func Cause(cause string) string {
	if text, ok := causes[cause]; ok {
		return text
	}
	return cause
}

// severalTasks describes an evaluation that reports on several tasks. No part explains the one before it, except for
// the reason why no node fits. That comes last, but belongs to the first task that needs a node.
func severalTasks(parts []reason.Part) string {
	var texts []string
	for _, p := range parts {
		texts = append(texts, partText(p, reason.MaxDepth))
	}
	first := slices.IndexFunc(parts, func(p reason.Part) bool {
		return p.Is(reason.NotPlaced) || p.Is(reason.NotPlacedOn) || p.Is(reason.CannotLeave)
	})
	if last := len(parts) - 1; first >= 0 && parts[last].Is(reason.Unplaced) {
		texts[first] += ": " + texts[last]
		texts = texts[:last]
	}
	return strings.Join(texts, "; ")
}

func deploymentFailed(m *model.TimelineEntry) bool {
	return m.Type == model.EventDeployment && slices.ContainsFunc(reason.Parts(m.Detail), func(p reason.Part) bool {
		return p.Is(reason.Deployment) && slices.Contains(p.Args, string(model.DeploymentFailedNow))
	})
}
