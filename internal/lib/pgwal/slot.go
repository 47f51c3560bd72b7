package pgwal

import "strings"

// SlotPrefix starts the names of Cube's replication slots.
const SlotPrefix = "cube_backup_"

// Cube's settings for a standby are in files beside the replication slots. PostgreSQL ignores files there, and every
// base backup leaves that directory empty. So no copy of a database waits for the original's standby.
const (
	// StandbyPrefix starts the names of a standby's slot and of its connection.
	StandbyPrefix = "cube_standby_"
	// StandbyFiles matches the files below and the slots, relative to the data directory.
	StandbyFiles     = "pg_replslot/cube_standby*"
	StandbySettings  = "pg_replslot/cube_standby.conf"
	StandbyRules     = "pg_replslot/cube_standby.hba"
	StandbyPasswords = "pg_replslot/cube_standby.pass"
	// MaxDepth is how far below its volume's root a data directory with a standby may be.
	MaxDepth = 2
)

// ForbidsSlots reports whether an argument of postgres keeps it from starting while it has a replication slot.
func ForbidsSlots(argument string) bool {
	setting := strings.TrimPrefix(strings.TrimPrefix(argument, "--"), "-c")
	setting = strings.ReplaceAll(strings.ToLower(setting), "-", "_")
	return setting == "wal_level=minimal" || setting == "max_replication_slots=0"
}
