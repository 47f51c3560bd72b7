package fsm

import (
	"crypto/sha256"
	"slices"

	"cube/api"
	"cube/fsm/rowtree"
	"cube/internal/protocol/wire"
)

// request records an API request that has been applied, so that retries can be deduplicated.
type request struct {
	index      uint64 // index uniquely identifies the request, because each log entry contains at most one request.
	id         string
	body       [sha256.Size]byte
	registered []RegisteredJob
	evaluation api.ID
}

// rememberedRequests is the size of the deduplication window. Clients stop retrying long before a request drops out of
// the window.
const rememberedRequests = 1 << 16

// maxRequestID is the maximum length of a request ID in bytes.
const maxRequestID = 64

type requestTable struct{ rows rowtree.Dense[*request] }

func newRequestTable() requestTable {
	return requestTable{rowtree.NewDense(func(a, b *request) bool { return a.index < b.index })}
}

func (t *requestTable) copy() requestTable { return requestTable{t.rows.Copy()} }

// withoutSubmitter returns b without the user's name. A retry may go through another server, where the same local user
// has a different name, such as root@s2 instead of root@s1.
func withoutSubmitter(b Body) Body {
	if revert, ok := b.(*RevertJob); ok {
		out := *revert
		// A retry admits other versions, because the first attempt has changed the jobs.
		out.Admitted = nil
		return &out
	}
	register, ok := b.(*RegisterJobs)
	if !ok {
		return b
	}
	out := *register
	out.Jobs = slices.Clone(register.Jobs)
	for i, j := range out.Jobs {
		if j != nil {
			anonymous := *j
			anonymous.SubmittedBy = ""
			anonymous.NoRevertTo = nil // The first attempt may have pushed one of these versions out of the history.
			anonymous.Databases = nil  // An image may not be readable each time.
			out.Jobs[i] = &anonymous
		}
	}
	return &out
}

// findRetry returns the hash of the command's body and, if the same request was already applied, the original result.
func (s *state) findRetry(c *Command) (*Result, [sha256.Size]byte, error) {
	var hash [sha256.Size]byte
	if c.RequestID == "" || c.Body == nil {
		return nil, hash, nil
	}
	if len(c.RequestID) > maxRequestID {
		return nil, hash, api.Errorf(api.CodeInvalid, "request ID must not exceed %d bytes, got %d", maxRequestID,
			len(c.RequestID))
	}
	hash, err := hashOf(c.Body, formatOf(s.fsmVersion))
	if err != nil {
		return nil, hash, api.Errorf(api.CodeInvalid, "request %q: %w", c.RequestID, err)
	}
	first, ok := s.replies[c.RequestID]
	switch {
	case !ok:
		return nil, hash, nil
	case first.body != hash && !first.hadBodyBefore(c.Body, formatOf(s.fsmVersion)):
		return nil, hash, api.Errorf(api.CodeConflict, "request ID %q was already used for another request",
			c.RequestID)
	}
	return &Result{Index: first.index, Registered: first.registered, Evaluation: first.evaluation, Replayed: true},
		hash, nil
}

func hashOf(b Body, format uint16) ([sha256.Size]byte, error) {
	body, err := encodeBody(withoutSubmitter(b), format)
	return sha256.Sum256(append([]byte{byte(kindOf(b))}, body...)), err
}

// hadBodyBefore reports whether the request had this body in an earlier format. The cluster may have switched to a new
// FSM version between a request and its retry.
func (q *request) hadBodyBefore(b Body, format uint16) bool {
	for earlier := range format - 1 {
		if hash, err := hashOf(b, earlier+1); err == nil && hash == q.body {
			return true
		}
	}
	return false
}

// HasApplied reports whether a request with this ID has succeeded. A retry of it gets the first result.
func (m *Machine) HasApplied(requestID string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state.replies[requestID] != nil
}

// remember stores the result of a request. Failed requests are not stored, because they changed nothing and the client
// may retry them with the same ID.
func (s *state) remember(c *Command, body [sha256.Size]byte, r Result) {
	if c.RequestID == "" {
		return
	}
	s.keepRequest(&request{index: s.index, id: c.RequestID, body: body, registered: r.Registered,
		evaluation: r.Evaluation})
	if s.requests.rows.Len() > rememberedRequests {
		oldest, _ := s.requests.rows.PopMin()
		delete(s.replies, oldest.id)
	}
}

func (s *state) keepRequest(q *request) {
	s.requests.rows.Set(q)
	s.replies[q.id] = q
}

func (t *requestTable) persist(k *snapshotWriter) {
	t.rows.Scan(func(q *request) bool {
		k.Uvarint(q.index)
		k.String(q.id)
		k.B = append(k.B, q.body[:]...)
		k.Uvarint(uint64(q.evaluation))
		k.Uvarint(uint64(len(q.registered)))
		for _, j := range q.registered {
			k.String(j.Name)
			k.Uvarint(j.Version)
			k.Bool(j.Changed)
			k.Uvarint(uint64(j.Evaluation))
		}
		return k.row()
	})
}

func (s *state) restoreRequest(r *reader) {
	q := &request{index: r.Uvarint(), id: r.String()}
	copy(q.body[:], r.Take(sha256.Size))
	q.evaluation = api.ID(r.Uvarint())
	const registeredSize = 4
	q.registered = wire.Slice[RegisteredJob](r.Count(registeredSize))
	for i := range q.registered {
		q.registered[i] = RegisteredJob{Name: r.String(), Version: r.Uvarint(), Changed: r.Bool(),
			Evaluation: api.ID(r.Uvarint())}
	}
	s.keepRequest(q)
}
