package fsm

import (
	"crypto/sha256"
	_ "embed"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	"cube/api"
)

// LatestVersion is the latest FSM version that this binary supports. The FSM version identifies the behavior of the
// state machine. Servers running different releases must apply each entry identically, so new behavior is gated on the
// FSM version stored in the state. The leader raises it (see RaiseFSMVersion) once all servers support a newer one.
const LatestVersion uint16 = 1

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

// formats describes the log entry and snapshot formats used by a given FSM version.
type formats struct {
	entry    uint8
	snapshot uint16
	// hash distinguishes builds that have the same version numbers but behave differently. If empty, it defaults to the
	// hash of version.sum.
	hash string
}

// frozenVersions returns the FSM versions that have been released. To freeze the latest one, run 'go test ./fsm
// -freeze'. It records the tests' logs in a directory below testdata/frozen that is named after the state version. Then
// add the parts of that name here. From then on, TestFrozenVersions checks that every build obeys its rules.
func frozenVersions() map[uint16]formats { return map[uint16]formats{} }

// formatsOf returns the formats for the given FSM version. Version 0, which a new state starts with, is treated as
// version 1.
func formatsOf(version uint16) formats {
	if f, ok := frozenVersions()[max(version, 1)]; ok {
		return f
	}
	return formats{entry: entryFormat, snapshot: snapshotFormat}
}

// StateVersion returns this build's state version for the given FSM version, such as "2.1.1-5e7e850c01ab". Its
// components are the FSM version, entry format, snapshot format and hash. Servers that share a log must have the same
// state version.
func StateVersion(version uint16) string {
	f := formatsOf(version)
	if f.hash == "" {
		f.hash = versionHash()
	}
	return fmt.Sprintf("%d.%d.%d-%s", max(version, 1), f.entry, f.snapshot, f.hash)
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

// VersionOfSnapshot returns the FSM version of a persisted snapshot. Unlike Inspect, it only needs the first section.
func VersionOfSnapshot(r io.Reader) (uint16, error) {
	s := newState()
	src, err := openSnapshot(r)
	if err == nil {
		err = src.section(sectionState, s.restoreState)
	}
	return max(s.fsmVersion, 1), snapshotError(err)
}
