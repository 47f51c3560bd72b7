package fsm

import (
	"cmp"
	"crypto/sha256"
	_ "embed"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"sync"

	"cube/api"
)

// LatestVersion is the latest FSM version that this binary supports. The FSM version identifies the behavior of the
// state machine. Servers running different releases must apply each entry identically, so new behavior is gated on the
// FSM version stored in the state. The leader raises it (see RaiseFSMVersion) once all servers support a newer one.
const LatestVersion uint16 = 2

// RaiseFSMVersion raises the FSM version stored in the state. The initial version is 0.
type RaiseFSMVersion struct{ Version uint16 }

func (b *RaiseFSMVersion) apply(s *state, _ string) Result {
	if b.Version < s.fsmVersion {
		return refused(s.index, api.Errorf(api.CodeInvalid, "cannot downgrade FSM version from %d to %d",
			s.fsmVersion, b.Version))
	}
	if b.Version > LatestVersion {
		// Decode already rejects such log entries, but check again in case the caller bypassed it.
		return refused(s.index, api.Errorf(api.CodeIncompatible,
			"FSM version %d is not supported: this version of Cube supports up to %d",
			b.Version, LatestVersion))
	}
	s.fsmVersion = b.Version
	return s.done()
}

// versionSum contains a checksum for every declaration that can affect the state or its encoding. TestVersionSum keeps
// the file up to date.
//
//go:embed version.sum
var versionSum []byte

var versionHash = sync.OnceValue(func() string { return fmt.Sprintf("%.6x", sha256.Sum256(versionSum)) })

// layout says which commands and tables an FSM version has. Later versions only add to their ends.
type layout struct {
	lastCommand Kind
	lastSection uint8
	tableCount  Table
	// hash distinguishes builds that have the same version numbers but behave differently. It is empty unless the
	// version is frozen.
	hash string
}

// frozenVersions returns the FSM versions that have been released. TestFrozenVersions checks that every build obeys
// their rules. DESIGN.md says how to freeze another.
func frozenVersions() map[uint16]layout {
	return map[uint16]layout{
		1: {lastCommand: 99, lastSection: 37, tableCount: 26, hash: "81d0ac63bd0a"}, // commit 21961ab5
	}
}

// layoutOf returns the layout of an FSM version from 1 on.
func layoutOf(version uint16) layout {
	if l, ok := frozenVersions()[version]; ok {
		return l
	}
	return layout{lastCommand: math.MaxUint8, lastSection: math.MaxUint8, tableCount: tableCount}
}

// formatOf returns the format of the log entries and snapshots of an FSM version. That is its own number, except that
// a new state starts with version 0.
func formatOf(version uint16) uint16 { return max(version, 1) }

// StateVersion returns this build's state version for the given FSM version, such as "2.2.2-5e7e850c01ab". Its
// components are the FSM version, entry format, snapshot format and hash. Servers that share a log must have the same
// state version.
func StateVersion(version uint16) string {
	version = formatOf(version)
	return fmt.Sprintf("%d.%[1]d.%[1]d-%s", version, cmp.Or(layoutOf(version).hash, versionHash()))
}

// StateVersions returns all state versions that this build supports, separated by commas.
func StateVersions() string {
	var all []string
	for version := range LatestVersion {
		all = append(all, StateVersion(version+1))
	}
	return strings.Join(all, ",")
}

// Compatible reports whether this build can share a log with another build under the given FSM version. The first
// argument is the result of calling StateVersions in the other build.
func Compatible(theirs string, version uint16) bool {
	return version <= LatestVersion && slices.Contains(strings.Split(theirs, ","), StateVersion(version))
}

// VersionOfEntry returns the FSM version that a log needs because of this entry. That is 1 unless the entry raises the
// version. It is also 1 for an entry that can't be decoded, because this build never applies that.
func VersionOfEntry(entry []byte) uint16 {
	if len(entry) == 0 || Kind(entry[0]) != kindOf((*RaiseFSMVersion)(nil)) {
		return 1
	}
	c, err := Decode(entry)
	if err != nil {
		return 1
	}
	return max(c.Body.(*RaiseFSMVersion).Version, 1)
}

// VersionOfSnapshot returns the FSM version of a persisted snapshot. It only needs the first SnapshotHeadSize bytes.
func VersionOfSnapshot(r io.Reader) (uint16, error) {
	src, err := openSnapshot(r)
	if err != nil {
		return 0, snapshotError(err)
	}
	return src.format, nil
}

// needsUpgrade refuses something that the cluster's FSM version doesn't have.
func needsUpgrade(what string) error {
	return api.Errorf(api.CodeIncompatible,
		"cannot use %s until all servers are upgraded and online: see 'cube server members'", what)
}
