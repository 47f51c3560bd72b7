package logstore

import (
	"hash/crc32"
	"time"

	"cube/client/driver/transcript"
)

// position is the place in a container's log where a copy has ended. It names a record, because rotation changes all
// offsets. Package logship's position won't serve: it names lines, and leaves an unfinished one to be rotated away.
type position struct {
	Record  recordID  // the last one before the position
	Count   int       // its number among consecutive records with its time; 0 at the start of the log
	Latest  time.Time // no record before the position is later, though they are not in order
	Partial [2][]byte // the unfinished line of each stream
}

type recordID struct {
	Time   int64 // nanoseconds since the Unix epoch
	Stream transcript.Stream
	Sum    uint32
}

// advance moves past a record, apart from Partial.
func (p *position) advance(r transcript.Record) {
	id := recordID{r.At.UnixNano(), r.Stream, crc32.ChecksumIEEE(r.Text)}
	if id.Time != p.Record.Time {
		p.Count = 0
	}
	p.Record = id
	p.Count++
	if r.At.After(p.Latest) {
		p.Latest = r.At
	}
}
