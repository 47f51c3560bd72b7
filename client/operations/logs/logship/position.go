package logship

import (
	"encoding/json"
	"errors"
	"hash/crc32"
	"io/fs"
	"maps"
	"os"
	"strconv"
	"time"

	"cube/api"
	"cube/internal/lib/atomicfile"
)

// claimTimeout is how long saved positions are kept for instances that the client has not found yet. Docker may start
// long after the agent.
const claimTimeout = time.Hour

// position is a place in a source's log. It is based on timestamps because byte offsets change when a log is rotated or
// archived.
type position struct {
	Run   uint64  // all earlier runs are complete
	Marks [2]mark // the last line of each stream; timestamps aren't ordered across stdout and stderr
}

// mark identifies a line within a stream.
type mark struct {
	Time  int64  // nanoseconds since the Unix epoch
	Count int    // the line's number among the lines with this timestamp, starting at 1
	Sum   uint32 // checksum of the text, because a timestamp can occur again after the clock is set back
}

// next returns the mark of the following line, given that line's timestamp and text.
func (m mark) next(at int64, text string) mark {
	next := mark{at, 1, crc32.ChecksumIEEE([]byte(text))}
	if at == m.Time {
		next.Count = m.Count + 1
	}
	return next
}

func (m mark) after(o mark) bool { return m.Time > o.Time || (m.Time == o.Time && m.Count > o.Count) }

// positionFile keeps positions across agent restarts.
type positionFile struct {
	path      string
	loadedAt  time.Time
	unclaimed map[string]position // positions from the file whose sources are not being tracked yet
	changed   bool                // a position has advanced since the file was last written
}

func positionKey(allocation api.ID, part string) string {
	return strconv.FormatUint(uint64(allocation), 16) + "/" + part
}

func (f *positionFile) load(path string) error {
	f.path = path
	f.loadedAt = time.Now()
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var saved map[string]position
	if err := json.Unmarshal(text, &saved); err != nil {
		return err
	}
	f.unclaimed = saved
	return nil
}

// claim returns a source's saved position, or the start of the log if there is none.
func (f *positionFile) claim(allocation api.ID, part string) position {
	key := positionKey(allocation, part)
	p := f.unclaimed[key]
	delete(f.unclaimed, key)
	return p
}

// savePositions writes the file if any position has advanced. Only the sender calls it.
func (s *Shipper) savePositions() error {
	s.mu.Lock()
	if !s.file.changed || s.file.path == "" {
		s.mu.Unlock()
		return nil
	}
	s.file.changed = false
	if time.Since(s.file.loadedAt) > claimTimeout {
		s.file.unclaimed = nil
	}
	all := map[string]position{}
	maps.Copy(all, s.file.unclaimed)
	for allocation, parts := range s.sources {
		for part, src := range parts {
			all[positionKey(allocation, part)] = src.sent
		}
	}
	s.mu.Unlock()
	text, err := json.Marshal(all)
	if err != nil {
		return err
	}
	return atomicfile.Write(s.file.path, text)
}
