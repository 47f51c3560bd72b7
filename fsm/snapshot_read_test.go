package fsm

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"reflect"
	"testing"
	"testing/iotest"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
	"cube/internal/test/tier"
)

func TestPersistAndRestore(t *testing.T) {
	c := story(t)
	s := c.m.Snapshot()
	raw := persisted(t, s)
	h, err := Inspect(iotest.OneByteReader(bytes.NewReader(raw)))
	if err != nil {
		t.Fatal(err)
	}
	equal(t, "header", h, Header{Format: LatestVersion, Index: c.index, ClusterID: "c1", Epoch: 1,
		FSMVersion: LatestVersion})
	sum := s.Fingerprint()
	equal(t, "the fingerprint is the digest", bytes.Equal(sum[:], raw[len(raw)-sha256.Size:]), true)

	m := New()
	if err := m.Restore(iotest.HalfReader(bytes.NewReader(raw))); err != nil {
		t.Fatal(err)
	}
	got := m.Snapshot()
	if errs := Check(got); len(errs) > 0 {
		t.Fatal(errs)
	}
	equal(t, "equal bytes", bytes.Equal(persisted(t, got), raw), true)
	equal(t, "summary", reflect.DeepEqual(got.Summary("web"), s.Summary("web")), true)
	equal(t, "completed", got.Completed("sum", "sum", 1, 0), true)
	equal(t, "runnable", len(got.Runnable(0)), len(s.Runnable(0)))
	equal(t, "text", got.Text(), s.Text())
	for table := range tableCount {
		equal(t, "index", got.TableIndex(WatchKey{Table: table}), s.TableIndex(WatchKey{Table: table}))
	}
	equal(t, "deleted", got.deleted, s.deleted)
	equal(t, "freed", got.freed, s.freed)
	equal(t, "counter", got.counter, s.counter)
	for row := range s.Rows() {
		a, _ := s.Allocation(row.ID)
		b, _ := got.Allocation(row.ID)
		equal(t, "reasons", got.messages(row.ID), s.messages(row.ID))
		if fmt.Sprintf("%+v", deref(a)) != fmt.Sprintf("%+v", deref(b)) {
			t.Fatalf("got %+v, want %+v", b, a)
		}
	}
	first := Command{RequestID: "r1", At: c.at,
		Body: &RegisterJobs{Jobs: []*api.Job{testJob("web", api.JobService, 3), testJob("sum", api.JobBatch, 3)}}}
	equal(t, "a request of before", m.Apply(c.index+1, &first).Replayed, true)
	equal(t, "next version of the purged job", m.Apply(c.index+2,
		&Command{Body: &RegisterJobs{Jobs: []*api.Job{testJob("old", api.JobService, 1)}}}).Registered[0].Version, 2)
}

// TestPersistedBytesDoNotDependOnHandles builds a state whose names were interned in reverse order, in all tables that
// are ordered by handle. A restore interns them in alphabetical order.
func TestPersistedBytesDoNotDependOnHandles(t *testing.T) {
	c := newCluster(t)
	c.nodes("n2", "n1")
	for _, name := range []string{"zeta", "alpha"} {
		j := testJob(name, api.JobBatch, 2)
		j.Tasks[0].Name = "same"
		c.register(j)
		p := c.plan(name, api.EvalComplete)
		c.put(p, 0, "n1", 8080).Task = "same"
		c.put(p, 1, "n2", 8080).Task = "same"
		c.ok(&CommitPlan{Plan: p})
		ids := c.live(name)
		c.report(ids[0], api.PhaseComplete)
		c.report(ids[1], api.PhaseFailed)
	}
	for i, node := range []string{"n2", "n1"} {
		c.register(testJob("web", api.JobService, i+1))
		p := c.plan("web", api.EvalComplete)
		c.put(p, uint32(i), node, 9000)
		c.ok(&CommitPlan{Plan: p})
		c.report(c.live("web")[0], api.PhaseFailed, func(st *model.AllocationStatus) {
			st.Failure,
				st.Port = model.FailurePortTaken, 9000
			st.Message = reason.PortHolder.New("cube-1", "db")
		})
	}
	restored := New()
	raw := persisted(t, c.m.Snapshot())
	if err := restored.Restore(bytes.NewReader(raw)); err != nil {
		t.Fatal(err)
	}
	equal(t, "equal bytes", bytes.Equal(persisted(t, restored.Snapshot()), raw), true)
	for name, s := range map[string]*Snapshot{"before": c.m.Snapshot(), "after": restored.Snapshot()} {
		equal(t, name+" alpha[0]", s.Completed("alpha", "same", 1, 0), true)
		equal(t, name+" alpha[1]", s.Completed("alpha", "same", 1, 1), false)
		equal(t, name+" n1", s.Quarantine(0, 9000) > 0, true)
		equal(t, name+" n2", s.Quarantine(1, 9000) > 0, true)
		equal(t, name+" holder", s.PortHolder(1, 9000), reason.PortHolder.New("cube-1", "db"))
	}
}

func deref(a *api.Allocation) api.Allocation {
	b := *a
	b.ExitCode = nil
	return b
}

func TestRestoreDamagedSnapshot(t *testing.T) {
	tier.Slow(t)
	for name, story := range map[string]func(failer) *cluster{"everything": story, "devices": deviceStory} {
		t.Run(name, func(t *testing.T) { refuseDamage(t, persisted(t, story(t).m.Snapshot())) })
	}
	if err := story(t).m.Snapshot().Persist(&fullDisk{left: 100}); err == nil {
		t.Fatal("a full disk was not noticed")
	}
}

func refuseDamage(t *testing.T, raw []byte) {
	m := New()
	m.Apply(1, &Command{Body: &RegisterNode{Node: testNode("n1"), Ready: true}})
	before := m.Snapshot().Fingerprint()
	refuse := func(what string, bad []byte) {
		t.Helper()
		err := m.Restore(bytes.NewReader(bad))
		if err == nil {
			t.Fatalf("%s: it was restored", what)
		}
		if code := api.CodeOf(err); code != api.CodeInvalid && code != api.CodeIncompatible {
			t.Fatalf("%s: %s: %v", what, code, err)
		}
		if _, err := Inspect(bytes.NewReader(bad)); err == nil {
			t.Fatalf("%s: it passes inspection", what)
		}
	}
	for i := range raw {
		bad := bytes.Clone(raw)
		bad[i] ^= 1 << (i % 8)
		refuse(fmt.Sprintf("byte %d flipped", i), bad)
	}
	for n := range raw {
		refuse(fmt.Sprintf("cut after %d bytes", n), raw[:n])
	}
	refuse("one byte more", append(bytes.Clone(raw), 0))
	refuse("something else", []byte("PK\x03\x04 this is another kind of file altogether"))
	equal(t, "the state", m.Snapshot().Fingerprint() == before, true)

	newer := bytes.Clone(raw)
	newer[len(snapshotMagic)] = byte(LatestVersion + 1)
	if _, err := Inspect(bytes.NewReader(newer)); !errors.Is(err, ErrNewer) || api.CodeOf(err) != api.CodeIncompatible {
		t.Fatalf("a newer format: %v", err)
	}
	if err := m.Restore(iotest.TimeoutReader(bytes.NewReader(raw))); !errors.Is(err, iotest.ErrTimeout) ||
		errors.Is(err, ErrDamaged) {
		t.Fatalf("the reader's error is not wrapped: %v", err)
	}
}

type fullDisk struct{ left int }

func (d *fullDisk) Write(p []byte) (int, error) {
	d.left -= len(p)
	if d.left < 0 {
		return 0, errors.New("no space left on device")
	}
	return len(p), nil
}

func TestRestoreWakesAllWatchers(t *testing.T) {
	c := story(t)
	keys := []WatchKey{{}, {Table: TableJobs}, {Table: TableJobs, Key: "nobody"}, {Table: TableRunnable},
		{Table: TableAllocations, ID: 5}}
	var channels []<-chan struct{}
	for _, k := range keys {
		channels = append(channels, c.m.Watch(k))
	}
	if err := c.m.Restore(bytes.NewReader(persisted(t, c.m.Snapshot()))); err != nil {
		t.Fatal(err)
	}
	for _, ch := range channels {
		<-ch
	}
}

// FuzzRestore appends a valid digest to each input, so that inputs are not rejected by the digest check.
func FuzzRestore(f *testing.F) {
	raw := persisted(f, story(f).m.Snapshot())
	f.Add(raw[:len(raw)-sha256.Size])
	raw = persisted(f, deviceStory(f).m.Snapshot())
	f.Add(raw[:len(raw)-sha256.Size])
	empty := persisted(f, New().Snapshot())
	f.Add(empty[:len(empty)-sha256.Size])
	f.Fuzz(func(t *testing.T, b []byte) {
		sum := sha256.Sum256(b)
		m := New()
		if err := m.Restore(bytes.NewReader(append(bytes.Clone(b), sum[:]...))); err != nil {
			return
		}
		s := m.Snapshot()
		Check(s) // any result is fine as long as restoring does not panic
		s.Fingerprint()
		for e := range s.Evaluations() {
			m.Apply(s.Index()+1, &Command{At: int64(48 * time.Hour), Body: &StopJob{Name: e.Job}})
		}
	})
}
