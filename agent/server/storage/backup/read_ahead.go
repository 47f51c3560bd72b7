package backup

import (
	"bytes"
	"container/list"
	"context"
	"io"
	"slices"
	"sync"
)

const (
	readAheadMemory = 64 << 20 // bytes
	maxReach        = 8 << 20  // bytes on each side of a read; the most that restic puts into one blob
	// requestWorth is how many needless bytes we download to save a request. They take far less time than it does.
	requestWorth = 32 << 10
)

// readAhead is a Store that fetches more of a file than it is asked for, and keeps that for the next reads.
//
// 'restic dump' reads each small file from its pack with a request of its own. A pack has the files in about the order
// of the dump, but each backup adds packs, so the dump may go back and forth between hundreds. A cache of whole packs
// would then fetch one for each file. Instead, the packs that are in use share the memory.
type readAhead struct {
	Store
	memory int64 // bytes

	mu      sync.Mutex         // guards the fields below, and is held during a fetch
	parts   map[string][]*part // by file
	byUse   list.List          // of *part, the least recently used first
	held    int64              // bytes in the parts
	credit  int64              // bytes that may be fetched without being asked for
	inUse   map[string]bool    // the files that were read in this period
	earlier int                // how many those were in the previous period
	read    int64              // bytes in this period, which ends at a quarter of the memory
}

// part is a range of a file.
type part struct {
	name         string
	offset, size int64 // size is that of the whole file
	data         []byte
	use          *list.Element
}

func (p *part) end() int64 { return p.offset + int64(len(p.data)) }

// WithReadAhead returns a store for one operation that reads many small ranges of files which never change. It
// downloads at most twice what is read, plus requestWorth for each read.
func WithReadAhead(store Store) Store { return newReadAhead(store, readAheadMemory) }

func newReadAhead(store Store, memory int64) *readAhead {
	return &readAhead{Store: store, memory: memory, parts: map[string][]*part{}, inUse: map[string]bool{}}
}

// Open implements Store.
func (r *readAhead) Open(ctx context.Context, name string, offset, length int64) (io.ReadCloser, int64, error) {
	if length <= 0 || length > maxReach {
		return r.Store.Open(ctx, name, offset, length)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.noteRead(name, length)
	p := r.find(name, offset, offset+length)
	if p == nil {
		from, to := r.widen(name, offset, offset+length)
		var err error
		p, err = r.fetch(ctx, name, from, to)
		if err != nil {
			return nil, 0, err
		}
		if p.end() < offset+length { // The caller gets the store's own answer for its range.
			return r.Store.Open(ctx, name, offset, length)
		}
		r.keep(p)
	}
	r.byUse.MoveToBack(p.use)
	return io.NopCloser(bytes.NewReader(p.data[offset-p.offset:][:length])), p.size, nil
}

func (r *readAhead) noteRead(name string, length int64) {
	if r.read > r.memory/4 {
		r.earlier = len(r.inUse)
		clear(r.inUse)
		r.read = 0
	}
	r.inUse[name] = true
	r.read += length
	r.credit += 2*length + requestWorth
}

// find returns a part that has all of a range, or nil.
func (r *readAhead) find(name string, from, to int64) *part {
	for _, p := range r.parts[name] {
		if p.offset <= from && to <= p.end() {
			return p
		}
	}
	return nil
}

// widen returns what to fetch for a range. It adds nothing that another part has.
func (r *readAhead) widen(name string, from, to int64) (wideFrom, wideTo int64) {
	share := r.memory / int64(max(len(r.inUse), r.earlier))
	reach := min(maxReach, share/2, (r.credit-(to-from))/2)
	wideFrom, wideTo = max(0, from-reach), to+reach
	for _, p := range r.parts[name] {
		if p.offset <= from {
			wideFrom = max(wideFrom, min(p.end(), from))
		} else {
			wideTo = min(wideTo, max(p.offset, to))
		}
	}
	return wideFrom, wideTo
}

// fetch returns a shorter part if the file ends in the range, or the download breaks off.
func (r *readAhead) fetch(ctx context.Context, name string, from, to int64) (*part, error) {
	content, size, err := r.Store.Open(ctx, name, from, to-from)
	if err != nil {
		return nil, err
	}
	defer content.Close()
	data := make([]byte, max(0, min(to, size)-from))
	r.credit -= int64(len(data))
	n, _ := io.ReadFull(content, data)
	return &part{name: name, offset: from, size: size, data: data[:n]}, nil
}

// keep adds a part, and drops the least recently used ones to make room.
func (r *readAhead) keep(p *part) {
	r.held += int64(len(p.data))
	for r.held > r.memory && r.byUse.Len() > 0 {
		old := r.byUse.Remove(r.byUse.Front()).(*part)
		r.held -= int64(len(old.data))
		r.parts[old.name] = slices.DeleteFunc(r.parts[old.name], func(p *part) bool { return p == old })
	}
	p.use = r.byUse.PushBack(p)
	r.parts[p.name] = append(r.parts[p.name], p)
}
