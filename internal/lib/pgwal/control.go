package pgwal

import (
	"encoding/binary"
	"hash/crc32"
)

// Control is what the file global/pg_control says. See pg_control.h in PostgreSQL's source.
type Control struct {
	System     uint64 // the identifier from initdb
	Checkpoint LSN    // where the latest checkpoint is in the log
}

// ParseControl reports false unless the file has its checksum. PostgreSQL overwrites the file in place, so a copy can
// have parts of two versions, and PostgreSQL would not start on that.
func ParseControl(file []byte) (_ Control, ok bool) {
	const checkpointAt = 32
	const maxSize = 512 // PostgreSQL keeps the content within a sector.
	le, table := binary.LittleEndian, crc32.MakeTable(crc32.Castagnoli)
	// The checksum follows the last field, whose position differs between major versions.
	for at := checkpointAt + 8; at+4 <= min(len(file), maxSize); at += 4 {
		if le.Uint32(file[at:]) == crc32.Checksum(file[:at], table) {
			return Control{System: le.Uint64(file), Checkpoint: LSN(le.Uint64(file[checkpointAt:]))}, true
		}
	}
	return Control{}, false
}
