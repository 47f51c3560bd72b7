package server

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
	"cube/internal/lib/session"
	"cube/internal/memnet"
)

// saved returns a snapshot of the leader's state.
func (m *member) saved() []byte {
	m.cluster.t.Helper()
	r, err := m.SaveSnapshot(asOwner())
	if err != nil {
		m.cluster.t.Fatal(err)
	}
	defer r.Close()
	b, err := io.ReadAll(r)
	if err != nil {
		m.cluster.t.Fatal(err)
	}
	return b
}

func (m *member) restore(snapshot []byte) {
	m.cluster.t.Helper()
	first := m.Leadership()
	err := m.RestoreSnapshot(asOwner(), bytes.NewReader(snapshot), api.RestoreOptions{WithoutKey: true},
		api.WriteMeta{})
	if err != nil {
		m.cluster.t.Fatal(err)
	}
	m.leadsAfter(first)
}

func TestSnapshotSaveAndRestore(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		ctx := asOwner()
		c := newCluster(t)
		servers := c.three()
		leader := leaderOf(servers...)
		leader.register(job("kept", 1))
		r, err := leader.SaveSnapshot(ctx)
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
		leader.register(job("forgotten", 1))
		restore := func(r io.Reader) error {
			return leader.RestoreSnapshot(ctx, r, api.RestoreOptions{}, api.WriteMeta{})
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
			m.until("restored", func(s *fsm.Snapshot) bool {
				return s.Job("kept") != nil && s.Job("forgotten") == nil && s.Epoch() == epoch+1
			})
		}
		leaderOf(servers...).register(job("later", 1)) // works only if the leader's loops have restarted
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
		c := newCluster(t)
		m := c.start(1, "s1", t.TempDir(), nil)
		leaderOf(m).register(job("web", 1))
		saved := m.saved()
		seen := map[string]bool{}
		for epoch := range uint32(3) {
			if got := m.Snapshot().Epoch(); got != epoch {
				t.Errorf("got epoch %d after %d restores", got, epoch)
			}
			id := m.register(job("later", 1)).Jobs[0].Evaluation
			if seen[id] {
				t.Errorf("evaluation ID %s was assigned twice", id)
			}
			seen[id] = true
			m.restore(saved)
		}
	})
}

// TestRestoreWakesBlockingQueries checks that blocking queries return after a restore, even though the restored data is
// older.
func TestRestoreWakesBlockingQueries(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newCluster(t)
		m := c.start(1, "s1", t.TempDir(), nil)
		leaderOf(m).register(job("web", 1))
		saved := m.saved()
		m.register(job("web", 2))
		_, before, err := m.JobVersions(asOwner(), "web", api.Query{})
		if err != nil {
			t.Fatal(err)
		}
		m.restore(saved)
		start := time.Now()
		versions, after, err := m.JobVersions(asOwner(), "web",
			api.Query{Index: before.Index, Wait: time.Minute})
		if err != nil || len(versions) != 1 || after.Index <= before.Index || time.Since(start) > time.Second {
			t.Errorf("after %s: got %d versions at index %d, %v; the index was %d", time.Since(start), len(versions),
				after.Index, err, before.Index)
		}
		start = time.Now()
		if _, _, err := m.JobVersions(asOwner(), "web",
			api.Query{Index: after.Index, Wait: time.Minute}); err != nil || time.Since(start) != time.Minute {
			t.Errorf("without a change: returned after %s, %v", time.Since(start), err)
		}
	})
}

// TestRestoreInNewCluster checks that new servers take over the state and the ID of a lost cluster.
func TestRestoreInNewCluster(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		gone := newCluster(t)
		old := gone.start(9, "old", t.TempDir(), nil)
		leaderOf(old).register(job("web", 1))
		name, saved := old.Snapshot().ClusterID(), old.saved()

		c := newCluster(t)
		servers := c.three()
		leader := leaderOf(servers...)
		away := servers[slices.IndexFunc(servers, func(m *member) bool { return m != leader })]
		away.until("up to date", func(s *fsm.Snapshot) bool { return s.ClusterID() != "" })
		c.net.Partition([]string{away.ip}) // it will come back with the old state and cluster ID
		leader.restore(saved)
		hello := leader.Hello(away.cfg.ID)
		wantCode(t, away.CheckHello(session.Hello{Protocol: session.Raft, ClusterID: name, Role: api.RoleServer,
			Sender: "stranger"}), api.CodeForbidden)
		if err := away.CheckHello(hello); hello.ClusterID != name || err != nil {
			t.Errorf("a server rejected the leader, which now has cluster ID %s: %v", hello.ClusterID, err)
		}
		c.net.Heal()
		for _, m := range servers {
			m.until("restored", func(s *fsm.Snapshot) bool { return s.ClusterID() == name && s.Job("web") != nil })
		}
		leaderOf(servers...).register(job("later", 1))
	})
}

// TestRestoreNewerSnapshot restores an old snapshot on a new server, and then a newer one.
func TestRestoreNewerSnapshot(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		gone := newCluster(t)
		old := leaderOf(gone.start(1, "old", t.TempDir(), nil))
		revoked := gone.node(1).join(old)
		monday := old.saved()
		_, err := old.RotateRoot(asOwner(), api.WriteMeta{})
		wantCode(t, errors.Join(err, old.RevokeMember(revoked.Self().ID, api.WriteMeta{})), "")
		added := gone.node(2).join(old)
		key, _ := old.ClusterKey()

		m := leaderOf(newCluster(t).start(1, "new", t.TempDir(), nil))
		first := m.Leadership()
		wantCode(t, m.RestoreSnapshot(asOwner(), bytes.NewReader(monday),
			api.RestoreOptions{RecoveryKey: key.RecoveryKey()}, api.WriteMeta{}), "")
		m.leadsAfter(first)
		for _, snapshot := range [][]byte{old.saved(), monday} {
			m.restore(snapshot)
			wantCode(t, m.sayHello(revoked, session.Hello{}), api.CodeNodeRemoved)
			wantCode(t, m.sayHello(added, session.Hello{}), "")
			wantCode(t, added.VerifyServer(m.cfg.Credentials.Self()), "")
		}
	})
}

// TestRestoreInTwoNewClusters simulates losing all servers again after a restore. Nodes must be able to tell the two
// restores apart.
func TestRestoreInTwoNewClusters(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		start := func() *member { return leaderOf(newCluster(t).start(1, "s1", t.TempDir(), nil)) }
		saved, first, second := start().saved(), start(), start()
		first.restore(saved)
		time.Sleep(time.Minute)
		second.restore(saved)
		a, b := first.Snapshot(), second.Snapshot()
		if a.Epoch() == b.Epoch() || a.Trust().Version >= b.Trust().Version {
			t.Errorf("got epochs %d and %d, and trust versions %d and %d", a.Epoch(), b.Epoch(), a.Trust().Version,
				b.Trust().Version)
		}
	})
}
