package rpc

import (
	"time"

	"cube/api"
	"cube/internal/model"
	"cube/internal/protocol/wire"
)

func (w *layoutWriter) report(p *Report) {
	w.String(p.Node)
	w.Uvarint(p.Incarnation)
	w.Bool(p.Ready)
	w.load(p.Load)
	w.Uvarint(uint64(len(p.Statuses)))
	last, started := api.ID(0), int64(0)
	for i := range p.Statuses {
		s := &p.Statuses[i]
		w.Varint(int64(s.ID - last))
		w.Varint(s.StartedAt - started) // Start times tend to be close together, so encode them as deltas.
		last, started = s.ID, s.StartedAt
		w.Uvarint(s.Seq)
		w.Uvarint(uint64(s.Restarts))
		w.Uint8(uint8(s.Phase))
		w.Uint8(uint8(s.Health))
		w.Uint8(uint8(s.Failure))
		w.Varint(int64(s.ExitCode))
		w.Uint8(s.Signal)
		w.Uvarint(uint64(s.Port))
		w.String(string(s.Message))
		w.Varint(s.FinishedAt)
		w.Uvarint(s.ProvenVersion)
		w.Uint8(uint8(s.Routing))
	}
}

func (r *layoutReader) report(p *Report) {
	p.Node, p.Incarnation, p.Ready, p.Load = r.String(), r.Uvarint(), r.Bool(), r.load()
	p.Statuses = wire.Slice[model.AllocationStatus](r.Count(13))
	last, started := api.ID(0), int64(0)
	for i := range p.Statuses {
		s := &p.Statuses[i]
		last += api.ID(r.Varint())
		started += r.Varint()
		s.ID, s.StartedAt, s.Seq, s.Restarts = last, started, r.Uvarint(), r.Uvarint32()
		s.Phase, s.Health = api.Phase(r.Uint8()), api.HealthStatus(r.Uint8())
		s.Failure, s.ExitCode = model.Failure(r.Uint8()), int32(r.Varint())
		s.Signal, s.Port, s.Message, s.FinishedAt = r.Uint8(), r.Uvarint16(), api.Reason(r.String()), r.Varint()
		s.ProvenVersion = r.Uvarint()
		s.Routing = model.RoutingState(r.Uint8())
	}
}

func encodeReport(p *Report) []byte {
	w := newLayoutWriter(128 + 32*len(p.Statuses))
	w.report(p)
	return w.B
}

func decodeReport(b []byte) (*Report, error) {
	r, p := newLayoutReader(b), new(Report)
	r.report(p)
	return p, r.done()
}

func (w *layoutWriter) reportAnswer(p *ReportAnswer) {
	w.Uvarint(p.Index)
	w.Varint(int64(p.Spacing))
	w.Varint(int64(p.LoadEvery))
	w.Uvarint(uint64(len(p.Unknown)))
	for _, id := range p.Unknown {
		w.Uvarint(uint64(id))
	}
}

func (r *layoutReader) reportAnswer(p *ReportAnswer) {
	p.Index = r.Uvarint()
	p.Spacing, p.LoadEvery = time.Duration(r.Varint()), time.Duration(r.Varint())
	p.Unknown = wire.Slice[api.ID](r.Count(1))
	for i := range p.Unknown {
		p.Unknown[i] = api.ID(r.Uvarint())
	}
}

func encodeReportAnswer(p *ReportAnswer) []byte {
	w := newLayoutWriter(32)
	w.reportAnswer(p)
	return w.B
}

func decodeReportAnswer(b []byte) (*ReportAnswer, error) {
	r, p := newLayoutReader(b), new(ReportAnswer)
	r.reportAnswer(p)
	return p, r.done()
}

func encodeReportBatch(p *ReportBatch) []byte {
	size := 16
	for i := range p.Reports {
		size += 64 + 32*len(p.Reports[i].Statuses)
	}
	w := newLayoutWriter(size)
	w.Uvarint(uint64(len(p.Reports)))
	for i := range p.Reports {
		w.report(&p.Reports[i])
	}
	return w.B
}

func decodeReportBatch(b []byte) (*ReportBatch, error) {
	r, p := newLayoutReader(b), new(ReportBatch)
	p.Reports = wire.Slice[Report](r.Count(5))
	for i := range p.Reports {
		r.report(&p.Reports[i])
	}
	return p, r.done()
}

func encodeReportBatchAnswer(p *ReportBatchAnswer) []byte {
	w := newLayoutWriter(16 + 16*len(p.Answers))
	w.Uvarint(uint64(len(p.Answers)))
	for i := range p.Answers {
		a := &p.Answers[i]
		w.reportAnswer(&a.ReportAnswer)
		w.Bool(a.Refused != nil)
		if a.Refused != nil {
			w.String(string(a.Refused.Code))
			w.String(a.Refused.Message)
		}
	}
	return w.B
}

func decodeReportBatchAnswer(b []byte) (*ReportBatchAnswer, error) {
	r, p := newLayoutReader(b), new(ReportBatchAnswer)
	p.Answers = wire.Slice[ReportOutcome](r.Count(4))
	for i := range p.Answers {
		a := &p.Answers[i]
		r.reportAnswer(&a.ReportAnswer)
		if r.Bool() {
			a.Refused = &api.Error{Code: api.Code(r.String()), Message: r.String()}
		}
	}
	return p, r.done()
}
