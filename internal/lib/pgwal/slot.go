package pgwal

import "strings"

// SlotPrefix starts the names of Cube's replication slots.
const SlotPrefix = "cube_backup_"

// ForbidsSlots reports whether an argument of postgres keeps it from starting while it has a replication slot.
func ForbidsSlots(argument string) bool {
	setting := strings.TrimPrefix(strings.TrimPrefix(argument, "--"), "-c")
	setting = strings.ReplaceAll(strings.ToLower(setting), "-", "_")
	return setting == "wal_level=minimal" || setting == "max_replication_slots=0"
}
