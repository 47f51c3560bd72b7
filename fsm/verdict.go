package fsm

import (
	"cube/api"
)

// Verdict records in the log that the guard has passed a command, and on which state. Apply runs none of the guard's
// rules, so a build with other rules replays the entry in the same way. See Machine.Judge.
type Verdict struct {
	// Data is set if the command concerns data. The verdict then holds until any other entry is applied. Otherwise,
	// it holds until one is applied that concerns data.
	Data bool `json:",omitempty"`
	// Index is the index of the last such entry at the time of the guard's check.
	Index uint64 `json:",omitempty"`
	// NoRevert has the jobs whose automatic revert would lose data, each with the name of that data.
	NoRevert map[string]string `json:",omitempty"`
}

// ErrStaleVerdict is the result of an entry whose Verdict no longer holds. The leader judges the command again.
var ErrStaleVerdict = api.Errorf(api.CodeBusy, "the cluster changed while Cube checked the command: try again")

// basisOf returns the Index that a verdict needs for the next entry.
func (t *tables) basisOf(v *Verdict) uint64 {
	if v.Data {
		return t.index
	}
	return t.changed[TableVerdicts]
}
