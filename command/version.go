package command

import (
	"context"
	"fmt"
	"runtime"
	"time"

	"cube/fsm"
	"cube/internal/lib/version"
)

// buildInfo is the output of 'cube version -json'.
type buildInfo struct {
	Version    string
	Commit     string    `json:",omitempty"`
	Date       time.Time `json:",omitzero"`
	Modified   bool
	FSMVersion uint16
	// StateVersion distinguishes builds that have the same FSM version but can't share a Raft log.
	StateVersion string
	Platform     string
	Go           string
}

func newVersion(m *Meta) *command {
	var read readFlags
	return &command{
		meta: m, name: "version", offline: true,
		synopsis: "Print the Cube version",
		description: `
Prints the version of this binary, the commit that it was built from, and the latest FSM (state machine) version that
it supports. To see the versions of all agents, run 'cube server members'.`,
		example: `
$ cube version
$ cube version -t '{{.Version}}'`,
		flags: read.declareData,
		run: func(_ context.Context, s *session, _ []string) error {
			if err := read.check(); err != nil {
				return err
			}
			source := version.BuiltFrom()
			info := buildInfo{Version: s.Version, Commit: source.Commit, Date: source.Date, Modified: source.Modified,
				FSMVersion: fsm.LatestVersion, StateVersion: fsm.StateVersion(fsm.LatestVersion),
				Platform: runtime.GOOS + "/" + runtime.GOARCH, Go: runtime.Version()}
			if done, err := read.emit(s, info); done {
				return err
			}
			fmt.Fprintf(s.Stdout, "Cube %s\n%s", info.Version, info.details().render(s.style))
			return nil
		},
	}
}

func (info buildInfo) details() *block {
	var b block
	if info.Modified {
		info.Commit += " (with uncommitted changes)"
	}
	b.addIf("Commit", info.Commit)
	if !info.Date.IsZero() {
		b.add("Date", "%s", info.Date.Format(time.RFC3339))
	}
	b.add("FSM version", "%d (state version %s)", info.FSMVersion, info.StateVersion)
	b.add("Platform", "%s", info.Platform)
	b.add("Go", "%s", info.Go)
	return &b
}
