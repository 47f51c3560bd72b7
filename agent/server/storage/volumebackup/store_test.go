package volumebackup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"cube/agent/server/storage/backup"
	"cube/api"
	"cube/fsm"
	"cube/fsm/backupstate"
	"cube/internal/lib/signal"
	"cube/internal/lib/stall"
	"cube/internal/protocol/seal"
)

func equal[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

func succeeds(t *testing.T, err error) {
	t.Helper()
	equal(t, "error", err, nil)
}

func fails(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Fatalf("got error %v, want %q", err, text)
	}
}

func testRun(t *testing.T) *run {
	dir := t.TempDir()
	r := &run{readers: &readers{}, now: time.Now, apply: func(fsm.Body) error { return nil },
		follower: func() *follower { return nil },
		store: store{Store: backup.NewDirectory(dir), to: dir, alias: "store 1", key: seal.NewKey(),
			leads: context.Context.Err, leadership: t.Context()}}
	r.volume.Volume = "data_db"
	r.volume.Lineage = "first"
	return r
}

// record stores a manifest of the first slot of a job, without any data.
func record(t *testing.T, s store, job, lineage, id string, sequence int, changes ...func(*manifest)) *manifest {
	at := time.Date(2020, 1, 1, sequence, 0, 0, 0, time.UTC)
	m := &manifest{VolumeBackup: api.VolumeBackup{ID: id, Volume: "data_db", Instance: job + "[0]", Time: at}, Job: job,
		Lineage: lineage, Sequence: sequence, Since: at,
		repository: repository{s, api.NamespaceOf(job) + "/data_db/" + lineage}}
	for _, change := range changes {
		change(m)
	}
	content, err := m.encode()
	succeeds(t, errors.Join(err, s.Put(t.Context(), m.file(), content),
		s.Put(t.Context(), m.repository.folder()+"/config", nil)))
	return m
}

func latest(t *testing.T, s store, p *api.Permissions) (string, error) {
	f, err := new(Service).findFor(api.WithPermissions(t.Context(), p), []store{s}, api.CapExec, "data",
		api.VolumeBackupSelector{Backup: "latest"})
	if err != nil {
		return "", err
	}
	return f.backups[0].ID, nil
}

func TestLatestIsNeverAGuess(t *testing.T) {
	s, owner := testRun(t).store, &api.Permissions{Owner: true}
	record(t, s, "db", "first", "a", 1, func(m *manifest) { m.Time = m.Time.AddDate(1, 0, 0) })
	record(t, s, "renamed", "first", "b", 2)
	id, _ := latest(t, s, owner)
	equal(t, "after a rename and a wrong clock", id, "b")

	record(t, s, "renamed", "empty", "c", 3)
	_, err := latest(t, s, owner)
	fails(t, err, "released or recreated")

	m := record(t, s, "renamed", "first", "d", 4, func(m *manifest) { m.Restore = "1" })
	id, _ = latest(t, s, owner)
	equal(t, "after a restore", id, "d")

	content, _ := m.encode()
	content[len(content)/2]++
	succeeds(t, s.Put(t.Context(), m.file(), content))
	_, err = latest(t, s, owner)
	fails(t, err, "damaged or forged")

	s.key = seal.NewKey()
	_, err = latest(t, s, owner)
	fails(t, err, "no backups")
}

func TestTenantsOnlyReadTheirOwnBackups(t *testing.T) {
	s := testRun(t).store
	as := func(role api.AccessRole, namespace string) *api.Permissions {
		return &api.Permissions{Grants: []api.Grant{{Role: role, Namespace: namespace}}}
	}
	record(t, s, "shop:db", "first", "a", 1)
	record(t, s, "host:db", "first", "b", 2, func(m *manifest) { m.Host = true })
	id, _ := latest(t, s, as(api.RoleDeveloper, "shop"))
	equal(t, "the tenant's backup", id, "a")
	for p, want := range map[*api.Permissions]api.Code{as(api.RoleCI, "shop"): api.CodeForbidden,
		as(api.RoleDeveloper, "host"): api.CodeForbidden, as(api.RoleDeveloper, "blog"): api.CodeNotFound} {
		_, err := latest(t, s, p)
		equal(t, p.Grants[0].Namespace, api.CodeOf(err), want)
	}
	s.Store = backup.NewDirectory(s.to + "/missing")
	_, err := latest(t, s, as(api.RoleDeveloper, "shop"))
	fails(t, err, "store 1: the store failed: ask an operator")
}

func TestTheStoreCorrectsTheStatus(t *testing.T) {
	r := testRun(t)
	r.status.LastID = "long-deleted"
	own := record(t, r.store, "db", "first", "a", 1)
	record(t, r.store, "db", "other", "b", 2)
	succeeds(t, r.sync(t.Context(), ""))
	equal(t, "after a cluster restore", r.status.Status(), api.VolumeBackupStatus{LastGood: own.Time})

	succeeds(t, r.store.Delete(t.Context(), own.repository.folder()+"/config"))
	succeeds(t, r.sync(t.Context(), "default"))
	equal(t, "after a loss", r.status.Status(),
		api.VolumeBackupStatus{Damage: "backup a has disappeared from the store"})
}

func TestStalledOperationsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for step, want := range map[time.Duration]string{time.Hour: "no progress", time.Minute: "timed out"} {
			_, err := repository{store: testRun(t).store}.serve(t.Context(), backup.AppendOnly,
				func(ctx context.Context, _ http.Handler) error {
					for signal.Pause(ctx, step) {
						stall.Progress(ctx)
					}
					return ctx.Err()
				})
			fails(t, err, want)
		}
	})
}

func TestNothingIsDeletedWhileItIsRead(t *testing.T) {
	var r readers
	prune := func() error { return r.unlessRead("a", func() error { return errors.New("pruned") }) }
	succeeds(t, r.read(t.Context(), "a", prune))
	fails(t, r.read(t.Context(), "b", prune), "pruned")
}

func TestLoaderRevealsNoPassword(t *testing.T) {
	for command, want := range map[string]string{
		"pg_dumpall -U postgres":             "psql -d postgres -U postgres",
		"pg_dump -Fc -U app shop":            "pg_restore -U app -d shop",
		"pg_dump postgres://app:secret@db/a": "YOUR-LOAD-COMMAND",
	} {
		equal(t, command, loaderFor(strings.Fields(command)), want)
	}
}

func TestLatestPointsToTheIntactStore(t *testing.T) {
	fails(t, found{}.checkLatest([]*manifest{{VolumeBackup: api.VolumeBackup{ID: "b", To: "disk", Damaged: true}},
		{VolumeBackup: api.VolumeBackup{ID: "a", To: "bucket"}}}), "bucket has a")
}

func TestAWipedVolumeKeepsItsLastRealBackup(t *testing.T) {
	for want, history := range map[string][]int64{
		"[101 99]":        {100, 105, 98, 99, 101},
		"[43 42 101]":     {100, 101, 40, 41, 41, 42, 43},
		"[42 41 101 900]": {900, 100, 101, 40, 41, 42},
		"[1 1 50 900]":    {900, 1, 70, 1, 60, 1, 50, 1, 1, 1},
		"[110 100]":       {100, 40, 60, 90, 100, 110, 100, 110},
	} {
		var backups []*manifest
		for _, size := range history {
			backups = retained(append([]*manifest{{VolumeBackup: api.VolumeBackup{Size: size}}}, backups...), 2,
				time.Now())
		}
		var sizes []int64
		for _, m := range backups {
			sizes = append(sizes, m.Size)
		}
		equal(t, fmt.Sprint(history), fmt.Sprint(sizes), want)
	}
}

func TestBackupsAfterAStopPushOutNoDump(t *testing.T) {
	var backups []*manifest
	for _, b := range []api.VolumeBackup{{ID: "old dump", Dump: true, Size: 5}, {ID: "old files", Size: 90},
		{ID: "dump", Dump: true, Size: 5}, {ID: "files", Size: 90}} {
		backups = retained(append([]*manifest{{VolumeBackup: b}}, backups...), 1, time.Now())
	}
	equal(t, "count", len(backups), 2)
	equal(t, "kept", backups[0].ID+" and "+backups[1].ID, "files and dump")
}

func TestAnotherClustersBackupIsNeverLatest(t *testing.T) {
	restoredAt := func(hour int) api.Ancestry { return api.Ancestry{time.Date(2020, 1, 1, hour, 30, 0, 0, time.UTC)} }
	r := testRun(t)
	write := func(id string, hour int, by api.Ancestry) {
		record(t, r.store, "db", "first", id, hour, func(m *manifest) { m.Ancestry = by })
	}
	sees := func(cluster api.Ancestry, want, lastGood string) {
		t.Helper()
		r.store.ancestry, r.status = cluster, backupstate.Store{}
		if id, err := latest(t, r.store, &api.Permissions{Owner: true}); id != want {
			fails(t, err, want)
		}
		succeeds(t, r.sync(t.Context(), "default"))
		equal(t, "the last good backup", r.status.LastID, lastGood)
	}
	staging, recovered := restoredAt(1), restoredAt(9)
	write("real-one", 1, nil)
	sees(staging, "real-one", "real-one")
	write("test-one", 2, staging)
	sees(nil, "real-one", "real-one")
	sees(recovered, "give an ID", "real-one") // Staging might be an earlier recovery.
	write("real-two", 3, nil)
	sees(staging, "test-one", "test-one")
	write("test-two", 4, staging)
	sees(recovered, "real-two", "real-two")
	write("real-end", 10, nil)
	sees(recovered, "give an ID", "real-two") // Production is alive after all.
}

func TestOnlyUnscheduledBackupsAreLimited(t *testing.T) {
	r, from := testRun(t), &source{policy: api.VolumeBackupPolicy{Every: time.Hour, Keep: 5},
		job: &api.Job{Name: "db"}, task: &api.Task{Name: "db"}}
	node := &api.Node{Volumes: []api.NodeVolume{{}}}
	for range 1 + maxUnscheduled {
		succeeds(t, r.checkLimit(from))
		r.backups = append([]*manifest{r.newManifest(repository{store: r.store}, from, node)}, r.backups...)
	}
	fails(t, r.checkLimit(from), "volume backup expire")
	r.now = func() time.Time { return time.Now().Add(time.Hour) }
	succeeds(t, r.checkLimit(from))
	equal(t, "before the expiry", len(retained(r.backups, 1, r.now().Add(3*time.Hour))), len(r.backups))
	equal(t, "after it", len(retained(r.backups, 5, r.now().Add(4*time.Hour))), 5)
	equal(t, "the longest", lifetime(api.VolumeBackupPolicy{Every: 8760 * time.Hour, Keep: 1000}), maxLifetime)
}

// trickle delivers a byte a minute.
type trickle struct{ io.Reader }

func (r trickle) Read(p []byte) (int, error) {
	time.Sleep(time.Minute)
	return r.Reader.Read(p[:1])
}

func TestSlowUploadGetsItsTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		upload := func(kind string) error {
			_, err := repository{store: testRun(t).store}.serve(t.Context(), backup.AppendOnly,
				func(ctx context.Context, h http.Handler) error {
					content := make([]byte, 60)
					h.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, http.MethodPost,
						fmt.Sprintf("/%s/%x", kind, sha256.Sum256(content)), trickle{bytes.NewReader(content)}))
					return ctx.Err()
				})
			return err
		}
		succeeds(t, upload("data"))
		fails(t, upload("locks"), "no progress")
		time.Sleep(time.Hour) // for the abandoned write
	})
}

func TestSharedScheduleKeepsTheOwnHistory(t *testing.T) {
	daily := &source{policy: api.VolumeBackupPolicy{Every: 24 * time.Hour, Keep: 30}}
	daily.together = []*source{daily, {policy: api.VolumeBackupPolicy{Every: time.Hour, Keep: 2}}}
	daily.shareSchedule()
	var backups []*manifest
	now := time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)
	for range 40 * 24 {
		now = now.Add(daily.policy.Every)
		m := &manifest{VolumeBackup: api.VolumeBackup{Time: now, Expires: now.Add(daily.lifetimeAt(now, backups))}}
		backups = retained(append([]*manifest{m}, backups...), daily.policy.Keep, now)
	}
	equal(t, "days of history", int(now.Sub(backups[len(backups)-1].Time).Hours()/24), 29)
	equal(t, "few backups", len(backups) <= 60, true)
}
