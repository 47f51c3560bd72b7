package api

import "strings"

// The state and the audit log record who has made a change as one name. These prefixes tell Cube's own names from
// those of users. They are stored, so they can't change.
const (
	loopPrefix = "leader/"
	nodePrefix = "node/"
)

// LoopAuthor returns the name under which one of the leader's loops makes changes.
func LoopAuthor(loop string) string { return loopPrefix + loop }

// NodeAuthor returns the name under which a node makes changes.
func NodeAuthor(node string) string { return nodePrefix + node }

// IsLoopAuthor reports whether a name is from LoopAuthor.
func IsLoopAuthor(who string) bool { return strings.HasPrefix(who, loopPrefix) }

// IsNodeAuthor reports whether a name is from NodeAuthor.
func IsNodeAuthor(who string) bool { return strings.HasPrefix(who, nodePrefix) }
