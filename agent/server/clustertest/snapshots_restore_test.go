package clustertest

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/protocol/session"
	"cube/internal/test/cubetest"
	"cube/internal/test/memnet"
)

func TestSnapshotSaveAndRestore(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		ctx := cubetest.AsOwner()
		c := cubetest.Empty(t)
		servers := c.StartThree()
		leader := cubetest.LeaderOf(servers...)
		putOnHold(t, leader)
		leader.Register(cubetest.Job("kept", 1))
		r, err := leader.Snapshots.SaveSnapshot(ctx)
		if err != nil {
			t.Fatal(err)
		}
		saved, err := io.ReadAll(r)
		if err := r.Close(); err != nil {
			t.Error(err)
		}
		if err != nil {
			t.Fatal(err)
		}
		leader.Register(cubetest.Job("forgotten", 1))
		restore := func(r io.Reader) error {
			return leader.Snapshots.RestoreSnapshot(ctx, r, api.RestoreOptions{}, api.WriteMeta{})
		}
		for _, at := range []int{0, len(saved) / 2, len(saved) - 1} {
			bad := bytes.Clone(saved)
			bad[at] ^= 0x10
			if err := restore(bytes.NewReader(bad)); err == nil {
				t.Errorf("restored a snapshot with a changed byte %d", at)
			}
		}
		long := &counted{from: io.MultiReader(strings.NewReader("no snapshot"), endless{})}
		if err := restore(long); err == nil || long.n > 1<<20 {
			t.Errorf("read %d bytes of invalid data, error %v", long.n, err)
		}
		broken := io.MultiReader(bytes.NewReader(saved[:len(saved)/2]), iotest.ErrReader(errors.New("connection lost")))
		if err := restore(broken); api.CodeOf(err) != api.CodeUnavailable ||
			!strings.Contains(err.Error(), "connection lost") {
			t.Errorf("truncated snapshot: got error %v", err)
		}
		if leader.Snapshot().Job("forgotten") == nil {
			t.Fatal("a rejected snapshot changed the state")
		}
		epoch := leader.Snapshot().Epoch()
		if err := restore(bytes.NewReader(saved)); err != nil {
			t.Fatal(err)
		}
		for _, m := range servers {
			m.Until("restored", func(s *fsm.Snapshot) bool {
				return s.Job("kept") != nil && s.Job("forgotten") == nil && s.Epoch() > epoch
			})
		}
		// Works only if the leader's loops have restarted.
		cubetest.LeaderOf(servers...).Register(cubetest.Job("later", 1))
	})
}

// counted counts the bytes that are read.
type counted struct {
	from io.Reader
	n    int64
}

func (c *counted) Read(p []byte) (int, error) {
	n, err := c.from.Read(p)
	c.n += int64(n)
	return n, err
}

type endless struct{}

func (endless) Read(p []byte) (int, error) { return len(p), nil }

// TestRestoreTwice checks that each restore starts a new epoch, so that no ID is assigned twice.
func TestRestoreTwice(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.Empty(t)
		m := c.StartServer(1, "s1")
		putOnHold(t, cubetest.LeaderOf(m))
		m.Register(cubetest.Job("web", 1))
		saved := m.SaveSnapshot()
		seen := map[string]bool{}
		for range 3 {
			id := m.Register(cubetest.Job("later", 1)).Jobs[0].Evaluation
			if seen[id] {
				t.Errorf("evaluation ID %s was assigned twice", id)
			}
			seen[id] = true
			m.RestoreSnapshot(saved)
		}
	})
}

// TestRestoreWakesBlockingQueries checks that blocking queries return after a restore, even though the restored data is
// older.
func TestRestoreWakesBlockingQueries(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.Empty(t)
		m := c.StartServer(1, "s1")
		putOnHold(t, cubetest.LeaderOf(m))
		m.Register(cubetest.Job("web", 1))
		saved := m.SaveSnapshot()
		m.Register(cubetest.Job("web", 2))
		_, before, err := m.Jobs.JobVersions(cubetest.AsOwner(), "web", api.Query{})
		if err != nil {
			t.Fatal(err)
		}
		m.RestoreSnapshot(saved)
		start := time.Now()
		versions, after, err := m.Jobs.JobVersions(cubetest.AsOwner(), "web",
			api.Query{Index: before.Index, Wait: time.Minute})
		if err != nil || len(versions) != 1 || after.Index <= before.Index || time.Since(start) > time.Second {
			t.Errorf("after %s: got %d versions at index %d, %v; the index was %d", time.Since(start), len(versions),
				after.Index, err, before.Index)
		}
		start = time.Now()
		if _, _, err := m.Jobs.JobVersions(cubetest.AsOwner(), "web",
			api.Query{Index: after.Index, Wait: time.Minute}); err != nil || time.Since(start) != time.Minute {
			t.Errorf("without a change: returned after %s, %v", time.Since(start), err)
		}
	})
}

// TestRestoreInNewCluster checks that new servers take over the state and the ID of a lost cluster.
func TestRestoreInNewCluster(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		gone := cubetest.Empty(t)
		old := gone.StartServer(9, "old")
		cubetest.LeaderOf(old).Register(cubetest.Job("web", 1))
		name, saved := old.Snapshot().ClusterID(), old.SaveSnapshot()

		c := cubetest.Empty(t)
		servers := c.StartThree()
		leader := cubetest.LeaderOf(servers...)
		away := servers[slices.IndexFunc(servers, func(m *cubetest.Server) bool { return m != leader })]
		away.Until("up to date", func(s *fsm.Snapshot) bool { return s.ClusterID() != "" })
		c.Net.Partition([]string{away.IP}) // it will come back with the old state and cluster ID
		leader.RestoreSnapshot(saved)
		hello := leader.Peers.Hello(away.ID())
		cubetest.WantCode(t, away.Membership.CheckHello(session.Hello{Protocol: session.Raft, ClusterID: name,
			Role:   api.RoleServer,
			Sender: "stranger"}), api.CodeForbidden)
		if err := away.Membership.CheckHello(hello); hello.ClusterID != name || err != nil {
			t.Errorf("a server rejected the leader, which now has cluster ID %s: %v", hello.ClusterID, err)
		}
		c.Net.Heal()
		for _, m := range servers {
			m.Until("restored", func(s *fsm.Snapshot) bool { return s.ClusterID() == name && s.Job("web") != nil })
		}
		cubetest.LeaderOf(servers...).Register(cubetest.Job("later", 1))
	})
}

// TestRestoreNewerSnapshot restores an old snapshot on a new server, and then a newer one.
func TestRestoreNewerSnapshot(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		gone := cubetest.Empty(t)
		old := cubetest.LeaderOf(gone.StartServer(1, "old"))
		revoked := gone.FakeNode(1).Join(old)
		monday := old.SaveSnapshot()
		_, err := old.Membership.RotateRoot(cubetest.AsOwner(), api.WriteMeta{})
		cubetest.WantCode(t, errors.Join(err, old.Membership.RevokeMember(revoked.Self().ID, api.WriteMeta{})), "")
		added := gone.FakeNode(2).Join(old)
		key, _ := old.Keyring.ClusterKey()

		m := cubetest.LeaderOf(cubetest.Empty(t).StartServer(1, "new"))
		first := m.Replica.Leadership()
		cubetest.WantCode(t, m.Snapshots.RestoreSnapshot(cubetest.AsOwner(), bytes.NewReader(monday),
			api.RestoreOptions{RecoveryKey: key.RecoveryKey()}, api.WriteMeta{}), "")
		m.LeadsAfter(first)
		for _, snapshot := range [][]byte{old.SaveSnapshot(), monday} {
			m.RestoreSnapshot(snapshot)
			cubetest.WantCode(t, m.SayHello(revoked, session.Hello{}), api.CodeNodeRemoved)
			cubetest.WantCode(t, m.SayHello(added, session.Hello{}), "")
			cubetest.WantCode(t, added.VerifyServer(m.Config.Credentials.Self()), "")
		}
	})
}

// TestRestoreInTwoNewClusters simulates losing all servers again after a restore. Nodes must be able to tell the two
// restores apart.
func TestRestoreInTwoNewClusters(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		start := func() *cubetest.Server { return cubetest.LeaderOf(cubetest.Empty(t).StartServer(1, "s1")) }
		saved, first, second := start().SaveSnapshot(), start(), start()
		first.RestoreSnapshot(saved)
		time.Sleep(time.Minute)
		second.RestoreSnapshot(saved)
		a, b := first.Snapshot(), second.Snapshot()
		if a.Epoch() == b.Epoch() || a.Trust().Version >= b.Trust().Version {
			t.Errorf("got epochs %d and %d, and trust versions %d and %d", a.Epoch(), b.Epoch(), a.Trust().Version,
				b.Trust().Version)
		}
	})
}

// putOnHold restores an empty cluster, so that m accepts further restores.
func putOnHold(t *testing.T, m *cubetest.Server) {
	m.RestoreSnapshot(cubetest.LeaderOf(cubetest.Empty(t).StartServer(9, "old")).SaveSnapshot())
}

func TestHoldOutlastsItsLeader(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		gone := cubetest.Empty(t)
		old := cubetest.LeaderOf(gone.StartServer(9, "old"))
		gone.FakeNode(1).Register(old)
		servers := cubetest.Empty(t).StartThree()
		first := cubetest.LeaderOf(servers...)
		first.RestoreSnapshot(old.SaveSnapshot())
		time.Sleep(time.Minute)
		first.Crash()
		next := cubetest.LeaderOf(slices.DeleteFunc(servers, func(m *cubetest.Server) bool { return m == first })...)
		cubetest.WantCode(t, next.Snapshots.Resume(cubetest.AsOwner(), api.WriteMeta{}), api.CodeBusy)
		time.Sleep(time.Minute)
		cubetest.WantCode(t, next.Snapshots.Resume(cubetest.AsOwner(), api.WriteMeta{}), "")
		if next.Snapshot().Held() {
			t.Error("the cluster is still on hold")
		}
	})
}
