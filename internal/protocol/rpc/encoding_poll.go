package rpc

import (
	"cube/api"
	"cube/internal/model"
	"cube/internal/protocol/wire"
)

func encodePollRequest(p *PollRequest) []byte {
	w := newLayoutWriter(128)
	w.String(p.Node)
	w.Uvarint(p.Incarnation)
	w.Uvarint(uint64(p.Epoch))
	w.Uvarint(p.Index)
	w.Uvarint(uint64(p.Next))
	w.Uvarint(p.Seen)
	w.load(p.Load)
	return w.B
}

func decodePollRequest(b []byte) (*PollRequest, error) {
	r, p := newLayoutReader(b), new(PollRequest)
	p.Node, p.Incarnation, p.Epoch = r.String(), r.Uvarint(), r.Uvarint32()
	p.Index, p.Next = r.Uvarint(), api.ID(r.Uvarint())
	p.Seen, p.Load = r.Uvarint(), r.load()
	return p, r.done()
}

func encodePollAnswer(p *PollAnswer) []byte {
	size := 128 + 32*len(p.Assignments)
	for i := range p.Specs {
		size += 32 + len(p.Specs[i].Body)
	}
	w := newLayoutWriter(size)
	w.Uvarint(uint64(p.Epoch))
	w.Uvarint(p.Index)
	w.Uvarint(uint64(p.Next))
	w.Bool(p.Register)
	w.Bool(p.NoLeader)
	w.Float(p.Excess)
	w.Bool(p.Redirect)
	w.strings(p.Servers)
	w.String(p.Avoid)
	w.Uvarint(uint64(len(p.Specs)))
	for i := range p.Specs {
		w.String(p.Specs[i].Job)
		w.Uvarint(p.Specs[i].Version)
		w.Bytes(p.Specs[i].Body)
	}
	w.assignments(p.Assignments)
	return w.B
}

func decodePollAnswer(b []byte) (*PollAnswer, error) {
	r, p := newLayoutReader(b), new(PollAnswer)
	p.Epoch, p.Index, p.Next = r.Uvarint32(), r.Uvarint(), api.ID(r.Uvarint())
	p.Register, p.NoLeader, p.Excess, p.Redirect, p.Servers = r.Bool(), r.Bool(), r.Float(), r.Bool(), r.strings()
	p.Avoid = r.String()
	p.Specs = wire.Slice[JobSpec](r.Count(3))
	for i := range p.Specs {
		p.Specs[i] = JobSpec{Job: r.String(), Version: r.Uvarint(), Body: r.Bytes()}
	}
	p.Assignments = r.assignments()
	return p, r.done()
}

// assignments encodes a list of assignments. The list is ordered by modification time, so adjacent IDs tend to be close
// together. They are delta-encoded to save space.
func (w *layoutWriter) assignments(list []model.Assignment) {
	w.Uvarint(uint64(len(list)))
	var job, task, label, kind string
	last := api.ID(0)
	for i := range list {
		a := &list[i]
		w.Varint(int64(a.ID - last))
		last = a.ID
		w.name(&job, a.Job)
		w.Uvarint(a.Version)
		w.name(&task, a.Task)
		w.Uvarint(uint64(a.Slot))
		w.Uint8(uint8(a.Desired))
		w.Bool(a.SkipShutdownDelay)
		w.Bool(a.Moved)
		w.Bool(a.SkipDrain)
		w.String(a.Address)
		w.Uvarint(a.TokenIndex)
		w.Uvarint(uint64(a.Restarts))
		w.Uint8(uint8(a.Phase))
		w.Uvarint(a.Seq)
		w.Uvarint(uint64(len(a.Ports)))
		for _, p := range a.Ports {
			w.name(&label, p.Label)
			w.Varint(int64(p.Host))
			w.Varint(int64(p.To))
			w.Varint(int64(p.Count))
		}
		w.Uvarint(uint64(len(a.Devices)))
		for _, d := range a.Devices {
			w.name(&kind, d.Type)
			w.String(d.ID)
			w.Varint(int64(d.Share))
		}
		w.Uvarint(uint64(len(a.HadVolumes)))
		for _, volume := range a.HadVolumes {
			w.String(volume)
		}
	}
}

func (r *layoutReader) assignments() []model.Assignment {
	n := r.Count(14)
	if n == 0 {
		return nil
	}
	list := make([]model.Assignment, n)
	var job, task, label, kind string
	last := api.ID(0)
	for i := range list {
		a := &list[i]
		last += api.ID(r.Varint())
		a.ID = last
		a.Job, a.Version, a.Task = r.name(&job), r.Uvarint(), r.name(&task)
		a.Slot, a.Desired = r.Uvarint32(), api.Desired(r.Uint8())
		a.SkipShutdownDelay, a.Moved = r.Bool(), r.Bool()
		a.SkipDrain = r.Bool()
		a.Address = r.String()
		a.TokenIndex = r.Uvarint()
		a.Restarts, a.Phase, a.Seq = r.Uvarint32(), api.Phase(r.Uint8()), r.Uvarint()
		a.Ports = wire.Slice[api.PortBinding](r.Count(4))
		for k := range a.Ports {
			a.Ports[k] = api.PortBinding{Label: r.name(&label), Host: int(r.Varint()), To: int(r.Varint()),
				Count: int(r.Varint())}
		}
		a.Devices = wire.Slice[api.DeviceClaim](r.Count(3))
		for k := range a.Devices {
			a.Devices[k] = api.DeviceClaim{Type: r.name(&kind), ID: r.String(), Share: int(r.Varint())}
		}
		a.HadVolumes = wire.Slice[string](r.Count(1))
		for k := range a.HadVolumes {
			a.HadVolumes[k] = r.String()
		}
	}
	return list
}
