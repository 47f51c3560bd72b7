package raftnode

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"cube/fsm"
)

// Nothing is applied here, and the marker is read before the store is closed, as a crash would leave it.
func TestStateVersionsAreRecordedBeforeTheData(t *testing.T) {
	raise := &fsm.Command{Body: &fsm.RaiseFSMVersion{Version: fsm.LatestVersion}}
	for name, write := range map[string]func(*store) error{
		"entry": func(s *store) error {
			data, err := raise.Encode()
			return errors.Join(err, s.appendLogs([]*raft.Log{{Index: 2, Term: 1, Data: data}}))
		},
		"snapshot": func(s *store) error {
			m := fsm.New()
			m.Apply(1, &fsm.Command{Body: &fsm.InitCluster{ClusterID: "c1"}})
			m.Apply(2, raise)
			sink, err := s.snaps.Create(raft.SnapshotVersionMax, 2, 1, raft.Configuration{}, 1, nil)
			if err != nil {
				return err
			}
			return errors.Join(m.Snapshot().Persist(sink), sink.Close())
		},
	} {
		t.Run(name, func(t *testing.T) {
			check := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			s, err := openStore(t.TempDir(), "s1", true, hclog.NewNullLogger())
			check(err)
			defer s.close()
			expect := func(wantIndex uint64, wantVersions string) {
				t.Helper()
				index, err := s.lastIndex()
				check(err)
				m, err := readMarker(s.dir)
				check(err)
				if index != wantIndex || strings.Join(m.StateVersions, ",") != wantVersions {
					t.Fatalf("got index %d and %q, want %d and %q", index, m.StateVersions, wantIndex, wantVersions)
				}
			}

			obstacle := filepath.Join(s.dir, markerFile+".new")
			check(os.MkdirAll(filepath.Join(obstacle, "not empty"), 0o700))
			if write(s) == nil {
				t.Error("the write succeeded without the marker")
			}
			expect(0, "") // Any build may take over a server that has no data yet.

			check(os.RemoveAll(obstacle))
			check(write(s))
			expect(2, fsm.StateVersions())
		})
	}
}
