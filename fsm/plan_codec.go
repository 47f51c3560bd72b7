package fsm

import (
	"fmt"
	"slices"

	"cube/api"
	"cube/internal/model"
	"cube/internal/protocol/wire"
)

// dictionary assigns indexes to values in order of first use, so that a log entry stores each distinct value only once.
type dictionary[T comparable] struct {
	indexes map[T]uint64
	values  []T
}

func (d *dictionary[T]) index(v T) uint64 {
	if p, ok := d.indexes[v]; ok {
		return p
	}
	if d.indexes == nil {
		d.indexes = map[T]uint64{}
	}
	p := uint64(len(d.values))
	d.indexes[v] = p
	d.values = append(d.values, v)
	return p
}

// planWriter encodes a plan as name and size dictionaries followed by numeric columns. Grouping similar values improves
// compression.
type planWriter struct {
	writer
	names dictionary[string]
	sizes dictionary[api.Resources]
}

func encodePlan(p *model.Plan, format uint16) ([]byte, error) {
	if p == nil {
		return nil, fmt.Errorf("a plan is required")
	}
	w := planWriter{format: format}
	w.Uvarint(uint64(len(p.Jobs)))
	for i := range p.Jobs {
		if err := w.jobPlan(&p.Jobs[i]); err != nil {
			return nil, err
		}
	}
	var head writer
	head.Uvarint(p.BaseIndex)
	head.Uvarint(uint64(len(w.names.values)))
	for _, name := range w.names.values {
		head.String(name)
	}
	head.Uvarint(uint64(len(w.sizes.values)))
	for _, size := range w.sizes.values {
		head.resources(size)
	}
	return append(head.B, w.B...), nil
}

func (w *planWriter) name(s string) { w.Uvarint(w.names.index(s)) }

func (w *planWriter) jobPlan(p *model.JobPlan) error {
	w.Uvarint(uint64(p.Evaluation))
	w.name(p.Job)
	w.Uvarint(p.JobModifyIndex)
	status := slices.Index(evaluationStatuses(), p.Status)
	if status < 0 {
		return fmt.Errorf("the plan for job %q has invalid status %q", p.Job, p.Status)
	}
	w.Uint8(uint8(status))
	w.String(string(p.Message))
	w.Bool(len(p.Explanations) > 0)
	if len(p.Explanations) > 0 {
		explanations, err := w.encodeJSON(p.Explanations)
		if err != nil {
			return err
		}
		w.Bytes(explanations)
	}
	w.Varint(p.WakeAt)
	w.placements(p.Placements)
	w.Uvarint(uint64(len(p.Stops)))
	last := api.ID(0)
	for _, stop := range p.Stops {
		w.Varint(int64(stop.Allocation - last))
		w.name(string(stop.Reason))
		last = stop.Allocation
	}
	w.Uvarint(uint64(len(p.InPlace)))
	last = 0
	for _, id := range p.InPlace {
		w.Varint(int64(id - last))
		last = id
	}
	w.preemptions(p.Preemptions)
	w.reservations(p.Reservations)
	return nil
}

func (w *planWriter) placements(placements []model.Placement) {
	w.Uvarint(uint64(len(placements)))
	for i := range placements {
		w.name(placements[i].Task)
	}
	last := uint32(0)
	for i := range placements {
		w.Varint(int64(placements[i].Slot) - int64(last))
		last = placements[i].Slot
	}
	for i := range placements {
		w.Uvarint(placements[i].Version)
	}
	for i := range placements {
		w.name(placements[i].Node)
	}
	for i := range placements {
		w.Uvarint(uint64(placements[i].Replaces))
	}
	for i := range placements {
		w.Uvarint(w.sizes.index(placements[i].Held))
	}
	for i := range placements {
		w.Uvarint(uint64(len(placements[i].Ports)))
		for _, port := range placements[i].Ports {
			w.name(port.Label)
			w.Varint(int64(port.Host))
			w.Varint(int64(port.To))
			w.Varint(int64(port.Count))
		}
	}
	for i := range placements {
		w.Uvarint(uint64(len(placements[i].Devices)))
		for _, c := range placements[i].Devices {
			w.name(c.Type)
			w.name(c.ID)
			w.Varint(int64(c.Share))
		}
	}
	for i := range placements {
		w.Bool(placements[i].Beside)
	}
	for i := range placements {
		w.rescheduleTracker(placements[i].Tracker)
	}
}

func (w *planWriter) preemptions(list []model.Preemption) {
	w.Uvarint(uint64(len(list)))
	for _, x := range list {
		w.Uvarint(uint64(x.Allocation))
		w.name(x.Job)
		w.name(string(x.Reason))
	}
}

func (w *planWriter) reservations(list []api.Reservation) {
	w.Uvarint(uint64(len(list)))
	for _, p := range list {
		w.name(p.Node)
		w.Uvarint(w.sizes.index(p.Resources))
	}
}

// planReader decodes the output of planWriter.
type planReader struct {
	reader
	names []string
	sizes []api.Resources
}

// Minimum encoded sizes in bytes, used to bound memory allocation when decoding a corrupt entry.
const (
	jobPlanSize   = 12 // one byte for each field and length
	placementSize = 12 // one byte for each field and length
	portSize      = 4
	claimSize     = 3
	stopSize      = 2
	sizeSize      = 3
)

func decodePlan(raw []byte, format uint16) (*model.Plan, error) {
	r := planReader{reader: newReader(raw, format)}
	p := &model.Plan{BaseIndex: r.Uvarint()}
	r.names = wire.Slice[string](r.Count(1))
	for i := range r.names {
		r.names[i] = r.String()
	}
	r.sizes = wire.Slice[api.Resources](r.Count(sizeSize))
	for i := range r.sizes {
		r.sizes[i] = r.resources()
	}
	p.Jobs = wire.Slice[model.JobPlan](r.Count(jobPlanSize))
	for i := range p.Jobs {
		r.jobPlan(&p.Jobs[i])
	}
	return p, r.close()
}

func (r *planReader) name() string {
	if p := r.Uvarint(); p < uint64(len(r.names)) {
		return r.names[p]
	}
	r.Fail("name index out of range")
	return ""
}

func (r *planReader) size() api.Resources {
	if p := r.Uvarint(); p < uint64(len(r.sizes)) {
		return r.sizes[p]
	}
	r.Fail("resource size index out of range")
	return api.Resources{}
}

func (r *planReader) jobPlan(p *model.JobPlan) {
	p.Evaluation = api.ID(r.Uvarint())
	p.Job = r.name()
	p.JobModifyIndex = r.Uvarint()
	if status := int(r.Uint8()); status < len(evaluationStatuses()) {
		p.Status = evaluationStatuses()[status]
	} else {
		r.Fail("invalid status %d", status)
	}
	p.Message = api.Reason(r.String())
	if r.Bool() {
		r.json(&p.Explanations)
	}
	p.WakeAt = r.Varint()
	p.Placements = r.placements()
	p.Stops = wire.Slice[model.Stop](r.Count(stopSize))
	last := api.ID(0)
	for i := range p.Stops {
		last += api.ID(r.Varint())
		p.Stops[i] = model.Stop{Allocation: last, Reason: api.Reason(r.name())}
	}
	p.InPlace = wire.Slice[api.ID](r.Count(1))
	last = 0
	for i := range p.InPlace {
		last += api.ID(r.Varint())
		p.InPlace[i] = last
	}
	p.Preemptions = r.preemptions()
	p.Reservations = r.reservations()
}

func (r *planReader) placements() []model.Placement {
	out := wire.Slice[model.Placement](r.Count(placementSize))
	for i := range out {
		out[i].Task = r.name()
	}
	last := int64(0)
	for i := range out {
		last += r.Varint()
		if last < 0 || last > 1<<32-1 {
			r.Fail("invalid slot %d", last)
		}
		out[i].Slot = uint32(last)
	}
	for i := range out {
		out[i].Version = r.Uvarint()
	}
	for i := range out {
		out[i].Node = r.name()
	}
	for i := range out {
		out[i].Replaces = api.ID(r.Uvarint())
	}
	for i := range out {
		out[i].Held = r.size()
	}
	for i := range out {
		out[i].Ports = wire.Slice[api.PortBinding](r.Count(portSize))
		for k := range out[i].Ports {
			out[i].Ports[k] = api.PortBinding{Label: r.name(), Host: int(r.Varint()), To: int(r.Varint()),
				Count: int(r.Varint())}
		}
	}
	for i := range out {
		out[i].Devices = wire.Slice[api.DeviceClaim](r.Count(claimSize))
		for k := range out[i].Devices {
			out[i].Devices[k] = api.DeviceClaim{Type: r.name(), ID: r.name(), Share: int(r.Varint())}
		}
	}
	for i := range out {
		out[i].Beside = r.Bool()
	}
	for i := range out {
		out[i].Tracker = r.rescheduleTracker()
	}
	return out
}

func (r *planReader) reservations() []api.Reservation {
	const size = 2
	out := wire.Slice[api.Reservation](r.Count(size))
	for i := range out {
		out[i] = api.Reservation{Node: r.name(), Resources: r.size()}
	}
	return out
}

func (r *planReader) preemptions() []model.Preemption {
	const size = 3
	out := wire.Slice[model.Preemption](r.Count(size))
	for i := range out {
		out[i] = model.Preemption{Allocation: api.ID(r.Uvarint()), Job: r.name(), Reason: api.Reason(r.name())}
	}
	return out
}
