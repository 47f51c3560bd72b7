package fsm

import (
	"crypto/sha256"
	_ "embed"
	"fmt"
	"slices"
	"strings"
)

// rulesSum has a checksum for each declaration that can affect the formats or the state. TestRulesSum keeps it current.
//
//go:embed rules.sum
var rulesSum []byte

// formats describes what a cluster writes while a version of the rules is active.
type formats struct {
	entry    uint8
	snapshot uint16
	// hash tells apart builds that use the same numbers for different things. "" stands for the hash of rules.sum.
	hash string
}

// formatsOf returns the formats of a version of the rules. A new state has version 0, which behaves like version 1.
func formatsOf(rules uint16) formats {
	// Add a version here when it is released, or before you increase RulesVersion. Use the values that 'cube server
	// members -json' shows for the old build. This promises that the code still behaves like that build while the
	// version is active, however rules.sum changes.
	frozen := map[uint16]formats{}
	if f, ok := frozen[max(rules, 1)]; ok {
		return f
	}
	return formats{entry: entryFormat, snapshot: snapshotFormat}
}

// StateVersion identifies the rules and formats that this build uses while a version of the rules is active, as in
// "2.1.1-5e7e850c01ab": rules, entry format, snapshot format and hash. Servers that share a log must agree on it.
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

// Compatible reports whether this build can share a log with another one while a version of the rules is active. theirs
// is the other build's result of StateVersions.
func Compatible(theirs string, rules uint16) bool {
	return rules <= RulesVersion && slices.Contains(strings.Split(theirs, ","), StateVersion(rules))
}
