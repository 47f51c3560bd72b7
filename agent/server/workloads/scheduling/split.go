package scheduling

import (
	"cube/api"
	"cube/internal/model"
)

const (
	// entryChanges and entryBytes limit the size of a single log entry. Larger entries don't improve throughput, and
	// they delay subsequent writes.
	entryChanges = 1000
	entryBytes   = 256 << 10
)

// split divides a plan into chunks, limiting the number of changes and the approximate size in bytes of each chunk.
// When an instance is replaced, the stop and the new placement go in the same chunk. If a job spans several chunks, its
// evaluation stays pending until the last chunk is applied.
func split(p *model.Plan, changes, size int) []*model.Plan {
	s := splitter{base: p.BaseIndex, changes: changes, size: size}
	s.begin()
	for i := range p.Jobs {
		s.job(&p.Jobs[i])
	}
	return s.parts
}

type splitter struct {
	base          uint64
	changes, size int
	parts         []*model.Plan
	// Remaining capacity of the last chunk, in changes and bytes.
	freeChanges int
	freeBytes   int
}

func (s *splitter) begin() {
	s.parts = append(s.parts, &model.Plan{BaseIndex: s.base})
	s.freeChanges = s.changes
	s.freeBytes = s.size
}

func (s *splitter) last() *model.Plan { return s.parts[len(s.parts)-1] }

// fit starts a new chunk if the current one is non-empty and doesn't have room for the given changes and bytes.
func (s *splitter) fit(changes, bytes int) (begun bool) {
	hasRoom := s.freeChanges >= changes && s.freeBytes >= bytes
	if hasRoom || len(s.last().Jobs) == 0 {
		return false
	}
	s.begin()
	return true
}

func (s *splitter) job(j *model.JobPlan) {
	head := model.JobPlan{Evaluation: j.Evaluation, Job: j.Job, JobModifyIndex: j.JobModifyIndex,
		Status: api.EvalPending}
	// Reserve space for the job's header, including its explanations. The explanations are only written to the job's
	// last chunk, but it is simpler to account for them up front.
	s.fit(1, headSize(j))
	s.freeBytes -= headSize(j)
	s.last().Jobs = append(s.last().Jobs, head)
	current := func() *model.JobPlan { return &s.last().Jobs[len(s.last().Jobs)-1] }
	take := func(changes, bytes int) *model.JobPlan {
		if s.fit(changes, bytes) {
			s.last().Jobs = append(s.last().Jobs, head)
		}
		s.freeChanges -= changes
		s.freeBytes -= bytes
		return current()
	}
	paired := make(map[api.ID]model.Stop)
	for _, stop := range j.Stops {
		paired[stop.Allocation] = stop
	}
	for i := range j.Placements {
		p := &j.Placements[i]
		var part *model.JobPlan
		if stop, ok := paired[p.Replaces]; ok && p.Replaces != 0 {
			delete(paired, p.Replaces)
			part = take(2, placementSize(p)+stopSize(&stop))
			part.Stops = append(part.Stops, stop)
		} else {
			part = take(1, placementSize(p))
		}
		// A chunk's placements are consecutive, so they can share the plan's memory.
		part.Placements = j.Placements[i-len(part.Placements) : i+1 : i+1]
	}
	for _, stop := range j.Stops {
		if _, ok := paired[stop.Allocation]; ok {
			part := take(1, stopSize(&stop))
			part.Stops = append(part.Stops, stop)
		}
	}
	for _, id := range j.InPlace {
		part := take(1, idSize)
		part.InPlace = append(part.InPlace, id)
	}
	for _, x := range j.Preemptions {
		part := take(1, preemptionSize(&x))
		part.Preemptions = append(part.Preemptions, x)
	}
	final := current()
	final.Status = j.Status
	final.WakeAt = j.WakeAt
	final.Message = j.Message
	final.Explanations = j.Explanations
	final.Reservations = j.Reservations
}

const idSize = 8 // bytes

// These sizes are upper bounds, since the encoder writes each name only once per entry and packs numbers into a few
// bytes.
func placementSize(p *model.Placement) int {
	n := 80 + 24*len(p.Ports)
	for i := range p.Devices {
		n += 16 + len(p.Devices[i].ID)
	}
	return n
}

func stopSize(s *model.Stop) int { return 16 + len(s.Reason) }

func preemptionSize(p *model.Preemption) int { return 24 + len(p.Job) + len(p.Reason) }

func headSize(j *model.JobPlan) int {
	n := 64 + len(j.Job) + len(j.Message) + 64*len(j.Reservations)
	for i := range j.Explanations {
		e := &j.Explanations[i]
		n += 64 + len(e.Task) + len(e.Note)
		for _, f := range e.Filters {
			n += 16 + len(f.Name) + len(f.Wanted) + len(f.Seen)
		}
	}
	return n
}
