package volumestore

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"cube/api"
	"cube/internal/lib/dirtree"
)

const (
	// sizeRestFactor keeps measuring at 1% of the time, however many files the volumes have.
	sizeRestFactor = 100
	// sizeTimeout keeps one volume from holding up the others forever.
	sizeTimeout = 10 * time.Minute
	// A size is reported once it is off by a twentieth, and by minSizeChange bytes.
	sizeTolerance = 20
	minSizeChange = 64 << 10
	// Each report is a write to the Raft log. A new peak size is always reported, because a volume can only have a few
	// hundred of them in its life. But it can shrink and grow back forever. A node reports sizeBurst such changes at
	// once, and then one every sizeRefill.
	sizeBurst  = 10
	sizeRefill = time.Hour
)

// Sizes measures volumes, and decides which changes are worth reporting. The zero value is ready to use.
type Sizes struct {
	mu     sync.Mutex // guards the fields below, but is not held while measuring
	known  map[volumeID]measurement
	fullAt time.Time // when the whole burst is available again
}

type measurement struct {
	reported, peak int64
	due            time.Time
}

// FillSizes sets the Size field of each volume, and forgets all other volumes.
func (s *Sizes) FillSizes(volumes []api.NodeVolume) {
	s.mu.Lock()
	defer s.mu.Unlock()
	known := map[volumeID]measurement{}
	for i := range volumes {
		if v := &volumes[i]; !v.Empty && !v.System {
			known[idOf(v)] = s.known[idOf(v)]
			v.Size = known[idOf(v)].reported
		}
	}
	s.known = known
}

// MeasureSizes measures those of the volumes that FillSizes has seen and that are due.
func (s *Sizes) MeasureSizes(ctx context.Context, volumes []api.NodeVolume) {
	for i := range volumes {
		id := idOf(&volumes[i])
		s.mu.Lock()
		m, ok := s.known[id]
		s.mu.Unlock()
		start := time.Now()
		if ok && !start.Before(m.due) {
			size := sizeOf(ctx, volumes[i].Path)
			s.note(id, size, time.Since(start))
		}
	}
}

func (s *Sizes) note(id volumeID, size int64, took time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	m, now := s.known[id], time.Now()
	m.due = now.Add(took * sizeRestFactor * time.Duration(len(s.known)))
	refill := max(0, s.fullAt.Sub(now)) + sizeRefill
	if size != 0 {
		newPeak := size > m.peak && differsEnough(m.peak, size)
		switch {
		case m.peak == 0 || newPeak:
			m.reported = size
			m.peak = size
		case differsEnough(m.reported, size) && refill <= sizeBurst*sizeRefill:
			m.reported = size
			s.fullAt = now.Add(refill)
		}
	}
	s.known[id] = m
}

func differsEnough(old, size int64) bool {
	return max(size-old, old-size) >= max(old/sizeTolerance, minSizeChange)
}

// sizeOf returns the space that a directory takes on its disk, or 0 if it can't be measured.
func sizeOf(ctx context.Context, path string) int64 {
	ctx, cancel := context.WithTimeout(ctx, sizeTimeout)
	defer cancel()
	path += "/." // A configured path may be a symbolic link.
	var stat unix.Stat_t
	if unix.Stat(path, &stat) != nil {
		return 0
	}
	size, err := dirtree.Size(ctx, path, uint64(stat.Dev))
	if err != nil {
		return 0
	}
	return max(size, 1)
}
