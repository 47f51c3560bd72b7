package fsm

import (
	"crypto/sha256"
	_ "embed"
	"fmt"
	"slices"
	"strings"
)

// rulesSum contains a checksum for every declaration that can affect the state or its encoding. TestRulesSum keeps the
// file up to date.
//
//go:embed rules.sum
var rulesSum []byte

// formats describes the log entry and snapshot formats used by a given rules version.
type formats struct {
	entry    uint8
	snapshot uint16
	// hash distinguishes builds that have the same version numbers but behave differently. If empty, it defaults to the
	// hash of rules.sum.
	hash string
}

// formatsOf returns the formats for the given rules version. Version 0, which a new state starts with, is treated as
// version 1.
func formatsOf(rules uint16) formats {
	// When you cut a release, or before you increment RulesVersion, freeze the current version by adding it here. Copy
	// the values from 'cube server members -json' on the old build. A frozen version's hash is not derived from
	// rules.sum, so it won't catch behavior changes. It is up to you to preserve the old behavior while that version is
	// active.
	frozen := map[uint16]formats{}
	if f, ok := frozen[max(rules, 1)]; ok {
		return f
	}
	return formats{entry: entryFormat, snapshot: snapshotFormat}
}

// StateVersion returns this build's state version for the given rules version, such as "2.1.1-5e7e850c01ab". Its
// components are the rules version, entry format, snapshot format and hash. Servers that share a log must have the same
// state version.
func StateVersion(rules uint16) string {
	f := formatsOf(rules)
	if f.hash == "" {
		f.hash = fmt.Sprintf("%.6x", sha256.Sum256(rulesSum))
	}
	return fmt.Sprintf("%d.%d.%d-%s", max(rules, 1), f.entry, f.snapshot, f.hash)
}

// StateVersions returns all state versions that this build supports, separated by commas.
func StateVersions() string {
	var all []string
	for rules := range RulesVersion {
		all = append(all, StateVersion(rules+1))
	}
	return strings.Join(all, ",")
}

// Compatible reports whether this build can share a log with another build under the given rules version. The first
// argument is the result of calling StateVersions in the other build.
func Compatible(theirs string, rules uint16) bool {
	return rules <= RulesVersion && slices.Contains(strings.Split(theirs, ","), StateVersion(rules))
}
