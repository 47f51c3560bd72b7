package fsm

import (
	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
	"cube/internal/protocol/wire"
)

// UpdateStatuses records allocation statuses reported by clients. A single log entry batches reports from many nodes.
type UpdateStatuses struct{ Reports []NodeReport }

// NodeReport contains the statuses of a node's allocations.
type NodeReport struct {
	Node     string
	Statuses []model.AllocationStatus
}

// apply applies the reported statuses. It ignores stale ones, since a report may be a duplicate, arrive late
// or come from a node that is already marked down.
func (b *UpdateStatuses) apply(s *state, _ string) Result {
	r := s.done()
	for _, report := range b.Reports {
		node, known := s.nodes.get(report.Node)
		for i := range report.Statuses {
			st := &report.Statuses[i]
			a, ok := s.allocations.get(st.ID)
			onNode := known && ok && a.node == node.handle
			if !onNode {
				r.Unknown = append(r.Unknown, st.ID)
				if st.Phase.Terminal() {
					s.dropOrphans(func(o Orphan) bool { return o.ID == st.ID && o.NodeID == report.Node })
				}
				continue
			}
			if outdated(&a, st) {
				continue
			}
			s.applyStatus(a, st)
		}
	}
	return r
}

// outdated reports whether a status is stale or a duplicate. It also rejects PhaseLost, which only the state machine
// can set.
func outdated(a *allocation, st *model.AllocationStatus) bool {
	if !a.live() || st.Phase >= api.PhaseLost {
		return true
	}
	return st.Seq <= a.seq || model.ProgressLess(st.Restarts, st.Phase, a.restarts, a.phase)
}

func (s *state) applyStatus(old allocation, st *model.AllocationStatus) {
	a := old
	a.seq = st.Seq
	a.restarts = st.Restarts
	a.phase = st.Phase
	a.failure = st.Failure
	a.health = model.HealthOf(st.Phase, st.Health)
	a.routing = st.Routing
	a.lastResort = false
	a.exit = st.ExitCode
	a.signal = st.Signal
	a.started = st.StartedAt
	a.finished = st.FinishedAt
	a.reloading = a.reloading && st.ProvenVersion != uint64(a.version)
	text := s.messages(a.id)
	before := text.message
	if message := reason.Limit(st.Message, api.MaxStatusMessage); message != text.message {
		text.message = message
		s.setMessages(text)
	}
	if startAdvanced(&old, &a, before, text.message) {
		a.progressAt = s.now
	}
	if st.Failure == model.FailurePortTaken && st.Port != 0 {
		s.quarantinePort(a.node, st.Port, text.message)
	}
	j := s.jobs.get(s.names[a.job])
	s.emitKilled(&a, before, text.message)
	s.emitStatus(&old, &a, reason.Without(text.message, reason.Killed))
	s.change(j, old, a)
	if a.live() {
		s.updateStranded(j, &old, &a)
		if a.failure == model.FailureImageDenied && old.failure != a.failure {
			s.evaluateAfterDenial(j, a)
		}
		if a.health == api.HealthHealthy && old.health != api.HealthHealthy {
			s.noteDataImage(j, &a)
		}
		return
	}
	if s.completesSlot(j, &a, st.Message) {
		s.completeSlot(j, a)
		if run := j.current(); run.OneOff != nil && !run.IsConsole() && run.StandbyRun() == nil {
			s.releaseSucceeded(run)
		} else if run.IsConsole() && run.OneOff.Release {
			s.releaseRepeated(run)
		}
	}
	s.evaluateAfterEnd(j, a)
}

// maxProgressRestarts is how often a start may fail and still make progress. A download may break once or twice, but
// an endless series of attempts must run into its deadline.
const maxProgressRestarts = 2

// startAdvanced reports whether a status brings an allocation closer to its first run.
func startAdvanced(old, a *allocation, before, message api.Reason) bool {
	if old.started != 0 || !a.wanted() || a.restarts > maxProgressRestarts {
		return false
	}
	beganPreparing := old.phase == api.PhasePending && a.phase == api.PhasePreparing
	if beganPreparing && old.progressAt == 0 {
		return true // It may have waited long for its predecessor to stop.
	}
	if a.started != 0 {
		return true
	}
	if a.phase != api.PhasePreparing || message == before {
		return false
	}
	return reason.Has(reason.Join(before, message), reason.Progress, reason.AwaitTurn, reason.Hook)
}

// encodeReports encodes the statuses column by column, because grouping similar values improves compression.
func encodeReports(reports []NodeReport, format uint16) []byte {
	w := writer{format: format}
	w.Uvarint(uint64(len(reports)))
	for _, r := range reports {
		w.String(r.Node)
		w.Uvarint(uint64(len(r.Statuses)))
		last := api.ID(0)
		for i := range r.Statuses {
			w.Varint(int64(r.Statuses[i].ID - last))
			last = r.Statuses[i].ID
		}
		for i := range r.Statuses {
			st := &r.Statuses[i]
			w.Uint8(uint8(st.Phase))
			w.Uint8(uint8(st.Health))
			w.Uint8(uint8(st.Failure))
			w.Uint8(st.Signal)
			w.Uvarint(st.Seq)
			w.Uvarint(uint64(st.Restarts))
			w.Varint(int64(st.ExitCode))
			w.Uvarint(uint64(st.Port))
			w.Uvarint(st.ProvenVersion)
			w.Uint8(uint8(st.Routing))
		}
		lastStart := int64(0)
		for i := range r.Statuses {
			st := &r.Statuses[i]
			w.Varint(st.StartedAt - lastStart)
			w.Varint(st.FinishedAt - st.StartedAt)
			lastStart = st.StartedAt
		}
		for i := range r.Statuses {
			w.String(string(r.Statuses[i].Message))
		}
	}
	return w.B
}

// statusSize is the minimum size of an encoded status in bytes: the ID, ten small fields, two timestamps and the
// message length.
const statusSize = 1 + 10 + 2 + 1

func decodeReports(raw []byte, format uint16) ([]NodeReport, error) {
	r := newReader(raw, format)
	reports := wire.Slice[NodeReport](r.Count(2))
	for i := range reports {
		reports[i].Node = r.String()
		statuses := wire.Slice[model.AllocationStatus](r.Count(statusSize))
		last := api.ID(0)
		for k := range statuses {
			last += api.ID(r.Varint())
			statuses[k].ID = last
		}
		for k := range statuses {
			st := &statuses[k]
			st.Phase, st.Health = api.Phase(r.Uint8()), api.HealthStatus(r.Uint8())
			st.Failure, st.Signal = model.Failure(r.Uint8()), r.Uint8()
			st.Seq, st.Restarts = r.Uvarint(), r.Uvarint32()
			st.ExitCode, st.Port = int32(r.Varint()), r.Uvarint16()
			st.ProvenVersion = r.Uvarint()
			st.Routing = model.RoutingState(r.Uint8())
		}
		lastStart := int64(0)
		for k := range statuses {
			lastStart += r.Varint()
			statuses[k].StartedAt = lastStart
			statuses[k].FinishedAt = lastStart + r.Varint()
		}
		for k := range statuses {
			statuses[k].Message = api.Reason(r.String())
		}
		reports[i].Statuses = statuses
	}
	return reports, r.close()
}
