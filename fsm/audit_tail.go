package fsm

import (
	"slices"

	"cube/api"
)

// AuditWindow is the number of recent audit entries kept in the state. Each server copies the entries to its audit log
// file in the background, so Apply never waits for the disk. The window covers a few seconds at the peak write rate and
// uses about 3 MiB.
const AuditWindow = 8192

// AuditTail holds the most recent entries in the audit log.
type AuditTail struct {
	Head api.AuditHead
	// Lines holds the entries up to and including Head. They are immutable, so snapshots can share the backing array.
	Lines []string
}

// Start returns the Seq of the entry that precedes Lines.
func (t AuditTail) Start() uint64 { return t.Head.Seq - uint64(len(t.Lines)) }

// AuditTail returns the most recent audit entries.
func (s *Snapshot) AuditTail() AuditTail { return AuditTail{s.audit.Head, slices.Clip(s.audit.Lines)} }

// RecordAccess adds Command.Audit to the audit log and changes nothing else. It is used for requests that don't
// otherwise write to the Raft log, such as exec and those that were refused.
type RecordAccess struct{}

func (*RecordAccess) apply(s *state, _ string) Result { return s.done() }

// appendAudit adds an audit entry for a user-issued command.
func (s *state) appendAudit(c *Command, result Result) {
	e := *c.Audit
	e.Index = s.index
	e.At = s.time()
	_, isAccess := c.Body.(*RecordAccess)
	switch {
	case result.Err != nil:
		e.Result = api.AuditFailed
		e.Error = api.CodeOf(result.Err)
	case e.Error != "":
		e.Result = api.AuditFailed
	case isAccess:
		e.Result = api.AuditAllowed
	default:
		e.Result = api.AuditOK
	}
	line, head := s.audit.Head.Append(e)
	lines := append(s.audit.Lines, line)
	s.audit = AuditTail{Head: head, Lines: lines[max(0, len(lines)-AuditWindow):]}
	s.touch(WatchKey{Table: TableAudit})
}

func (t *tables) persistAudit(k *snapshotWriter) {
	for _, line := range t.audit.Lines {
		k.String(line)
		k.row()
	}
}

func (s *state) restoreAuditLine(r *reader) {
	line := r.String()
	e, ok := api.ParseAuditLine(line)
	head := s.audit.Head
	malformed := !ok || e.Seq == 0
	followsHead := e.Seq == head.Seq+1 && e.Prev == head.Hash
	if malformed || (head.Seq > 0 && !followsHead) {
		r.Fail("invalid audit entry after entry %d", head.Seq)
		return
	}
	s.audit = AuditTail{Head: e.Head(), Lines: append(s.audit.Lines, line)}
}
