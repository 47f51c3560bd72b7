package auditlog

import (
	"context"
	"sync"
	"time"

	"cube/api"
	"cube/internal/lib/backoff"
	"cube/internal/lib/signal"
)

const (
	// maxPending is the maximum number of distinct denied requests buffered between writes. It applies separately to
	// authenticated and anonymous callers, so that anonymous traffic cannot crowd out the entries for authenticated
	// users. Requests over the limit are only counted.
	maxPending = 100
	// Denied requests are written after minDelay. The delay doubles as long as more of them arrive, so that even a
	// constant flood takes days to push older entries out of the files.
	minDelay = 5 * time.Second
	maxDelay = 10 * time.Minute
)

// Refusals is one server's hash chain of denied requests. It is not replicated, because unauthenticated clients must
// not be able to write to the Raft log. It is safe for concurrent use.
type Refusals struct {
	added chan struct{}

	mu       sync.Mutex // guards the next three fields; never held during I/O
	pending  []api.AuditEntry
	position map[api.AuditEntry]int // index into pending; keys have no time or count
	distinct map[bool]int           // number of pending entries, by whether the caller is authenticated

	writing sync.Mutex // guards the fields below
	files   Writer
	lines   []string // added to the hash chain but not written yet
	head    api.AuditHead
}

// NewRefusals returns a log that is stored in the given files.
func NewRefusals(files Writer) *Refusals {
	return &Refusals{files: files, added: make(chan struct{}, 1), position: map[api.AuditEntry]int{},
		distinct: map[bool]int{}}
}

// Add counts a denied request. It never blocks on disk I/O.
func (r *Refusals) Add(e api.AuditEntry) {
	e.Result = api.AuditDenied
	known := e.Who != ""
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, seen := r.position[e]; !seen && r.distinct[known] >= maxPending {
		e = api.AuditEntry{Who: e.Who, Server: e.Server, Result: e.Result, Action: "other",
			Detail: "too many distinct denied requests to list individually"}
		if _, seen := r.position[e]; !seen && r.distinct[known] >= 2*maxPending {
			e.Who = ""
		}
	}
	i, seen := r.position[e]
	if !seen {
		i = len(r.pending)
		r.position[e] = i
		r.distinct[known]++
		e.At = time.Now().UTC()
		r.pending = append(r.pending, e)
	}
	r.pending[i].Count++
	select {
	case r.added <- struct{}{}:
	default:
	}
}

// Flush writes the pending denied requests and returns the head of the chain.
func (r *Refusals) Flush() (api.AuditHead, error) {
	r.writing.Lock()
	defer r.writing.Unlock()
	// Retry a failed write first. Until the write succeeds, new denied requests stay in the pending list, which has a
	// size limit.
	err := r.files.Append(r.lines, r.head)
	if err != nil {
		return r.head, err
	}
	r.lines = nil
	r.head, err = r.files.Head()
	if err != nil {
		return r.head, err
	}
	for _, e := range r.take() {
		var line string
		line, r.head = r.head.Append(e)
		r.lines = append(r.lines, line)
	}
	return r.head, r.files.Append(r.lines, r.head)
}

func (r *Refusals) take() []api.AuditEntry {
	r.mu.Lock()
	defer r.mu.Unlock()
	pending := r.pending
	r.pending = nil
	clear(r.position)
	clear(r.distinct)
	return pending
}

// Run writes denied requests until ctx is done, and once more before it returns.
func (r *Refusals) Run(ctx context.Context, failed func(error)) {
	var delay time.Duration
	for ctx.Err() == nil {
		idleSince := time.Now()
		signal.Wait(ctx, r.added, time.Time{})
		delay = backoff.Next(minDelay, maxDelay, delay)
		if time.Since(idleSince) >= delay {
			delay = minDelay
		}
		signal.Pause(ctx, delay)
		select {
		case <-r.added: // the flush below includes these entries
		default:
		}
		if _, err := r.Flush(); err != nil {
			failed(err)
		}
	}
}

// Search is like Layout.Search, and includes the pending denied requests.
func (r *Refusals) Search(ctx context.Context, q api.AuditQuery) (*api.AuditPage, error) {
	head, err := r.Flush()
	if err != nil {
		return nil, err
	}
	return r.files.Search(ctx, q, head.Seq)
}

// Verify checks the files against the head in memory. See Layout.Verify.
func (r *Refusals) Verify(ctx context.Context) error {
	head, err := r.Flush()
	if err != nil {
		return err
	}
	return r.files.Verify(ctx, head.Seq, map[uint64]string{head.Seq: head.Hash}, func() uint64 {
		r.writing.Lock()
		defer r.writing.Unlock()
		return r.head.Seq
	})
}
