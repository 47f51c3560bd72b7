package command

import (
	"context"
	"fmt"
	"runtime"
	"time"

	"cube/command/cli"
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

func newVersion(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	return &cli.Command{
		Meta: m, Name: "version", Offline: true,
		Synopsis: "Print the Cube version",
		Description: `
Prints the version of this binary, the commit that it was built from, and the latest FSM (state machine) version that
it supports. To see the versions of all agents, run 'cube server members'.`,
		Example: `
$ cube version
$ cube version -t '{{.Version}}'`,
		Flags: read.DeclareData,
		Run: func(_ context.Context, s *cli.Session, _ []string) error {
			if err := read.Check(); err != nil {
				return err
			}
			source := version.BuiltFrom()
			info := buildInfo{Version: s.Version, Commit: source.Commit, Date: source.Date, Modified: source.Modified,
				FSMVersion: fsm.LatestVersion, StateVersion: fsm.StateVersion(fsm.LatestVersion),
				Platform: runtime.GOOS + "/" + runtime.GOARCH, Go: runtime.Version()}
			if done, err := read.Emit(s, info); done {
				return err
			}
			fmt.Fprintf(s.Stdout, "Cube %s\n%s", info.Version, info.details().Render(s.Style))
			return nil
		},
	}
}

func (info buildInfo) details() *cli.Block {
	var b cli.Block
	if info.Modified {
		info.Commit += " (with uncommitted changes)"
	}
	b.AddIf("Commit", info.Commit)
	if !info.Date.IsZero() {
		b.Add("Date", "%s", info.Date.Format(time.RFC3339))
	}
	b.Add("FSM version", "%d (state version %s)", info.FSMVersion, info.StateVersion)
	b.Add("Platform", "%s", info.Platform)
	b.Add("Go", "%s", info.Go)
	return &b
}
