package volumebackup

import (
	"context"
	"errors"
	"io"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/agent/server/storage/walarchive"
	"cube/api"
	"cube/fsm"
	"cube/fsm/backupstate"
	"cube/internal/lib/pgwal"
)

func second(n int) time.Time { return time.Date(2027, 1, 1, 0, 0, n, 0, time.UTC) }

// storeLog writes an archive with a page for each second.
func storeLog(t *testing.T, s store, name string, from, to int) {
	read := func(_ context.Context, from, to pgwal.LSN) ([]byte, error) { return make([]byte, to-from), nil }
	w, err := s.archive(name).Create(t.Context(), read, pgwal.LSN(from*pgwal.PageSize), second(from))
	for n := from + 1; n <= to && err == nil; n++ {
		_, err = w.Copy(t.Context(), read, pgwal.LSN(n*pgwal.PageSize), second(n))
	}
	if err != nil {
		t.Fatal(err)
	}
}

// backupAt returns a backup that is a base if it has an archive.
func backupAt(s store, id, archive string, n int) *manifest {
	m := &manifest{VolumeBackup: api.VolumeBackup{ID: id, Volume: "data", To: s.to, Time: second(n)}, Job: "db",
		repository: repository{s, "default/data/1"}}
	if at := pgwal.LSN(n * pgwal.PageSize); archive != "" {
		m.Log = &logBase{Archive: archive, Span: pgwal.Span{Start: at, End: at}, Complete: second(n)}
	}
	return m
}

func TestWhichDataARestoreGets(t *testing.T) {
	s, lagging := testRun(t).store, testRun(t).store
	lagging.to = "lagging"
	copied := s
	copied.ancestry = api.Ancestry{second(15)}
	storeLog(t, s, "a", 1, 5)
	storeLog(t, s, "b", 10, 20)
	storeLog(t, lagging, "b", 10, 16)
	usual := []*manifest{backupAt(s, "new", "b", 14), backupAt(s, "mid", "b", 11), backupAt(s, "old", "a", 2)}
	with := func(m *manifest) []*manifest { return append([]*manifest{m}, usual...) }
	restored := backupAt(s, "restored", "", 17)
	restored.Restore = "another history"
	for name, c := range map[string]struct {
		backups []*manifest
		id      string
		at      int
		want    string
	}{
		"latest":                     {usual, "latest", 0, "new all 20"},
		"an ID":                      {usual, "mid", 0, "mid  11"},
		"an ID and a moment":         {usual, "mid", 18, "mid to-time 18"},
		"a moment":                   {usual, "", 13, "mid to-time 13"},
		"before a gap":               {usual, "", 5, "old to-time 05"},
		"in a gap":                   {usual, "", 10, "-at 2027-01-01T00:00:05Z or -at 2027-01-01T00:00:11Z"},
		"too early":                  {usual, "", 1, "first moment, use -at 2027-01-01T00:00:02Z"},
		"too late":                   {usual, "", 21, "last moment, use -at 2027-01-01T00:00:20Z"},
		"stopped":                    {with(backupAt(s, "stop", "", 21)), "", 0, "stop  21"},
		"stopped and started":        {with(backupAt(s, "stop", "", 17)), "", 0, "new all 20"},
		"restored":                   {with(restored), "", 0, "restored  17"},
		"one store lags":             {with(backupAt(lagging, "lag", "b", 15)), "", 0, "new all 20"},
		"the log is gone":            {with(backupAt(s, "lone", "c", 30)), "", 0, "restore backup lone"},
		"not continuous":             {[]*manifest{backupAt(s, "plain", "", 1)}, "", 1, "no backup has a log"},
		"a copy of the cluster":      {[]*manifest{backupAt(copied, "x", "b", 11)}, "", 0, "other servers"},
		"its past":                   {[]*manifest{backupAt(copied, "x", "b", 11)}, "", 15, "x to-time 15"},
		"its original's later data":  {[]*manifest{backupAt(copied, "x", "b", 11)}, "", 16, "cannot restore"},
		"that data, asked for by ID": {[]*manifest{backupAt(copied, "x", "b", 11)}, "x", 16, "x to-time 16"},
	} {
		of, got := api.VolumeBackupSelector{Backup: c.id}, ""
		if c.at > 0 {
			of.At = second(c.at)
		}
		ctx := api.WithPermissions(t.Context(), &api.Permissions{Owner: true})
		if m, err := (found{name: "data", backups: c.backups}).selectBackup(ctx, of); err != nil {
			got = err.Error()
		} else {
			got = m.ID + " " + string(m.replay) + m.Time.Format(" 05")
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestLogHealth(t *testing.T) {
	row := backupstate.Store{Log: backupstate.Log{On: true, Slot: true, Archive: "a"}}
	row.Bases = backupstate.Bases{Archive: "a", Since: second(0)}
	f := &follower{log: row.Log, began: second(0)}
	expect := func(when string, now int, current bool, problem string) {
		t.Helper()
		row.Log = f.health(row, second(now))
		_, got := api.RestorePoint([]api.VolumeBackupStatus{row.Status()})
		if got != current || !strings.Contains(row.Log.Error, problem) || (problem == "" && row.Log.Error != "") {
			t.Errorf("%s: got %+v", when, row.Log)
		}
	}
	expect("under a new leader", 1, true, "")
	expect("if it can't read the store", 11, false, "")
	f.stored, f.last = second(20), round{started: second(20)}
	expect("after a round", 30, true, "")
	f.last.err = errors.New("no space")
	expect("after a failure", 31, false, "")
	expect("after a minute", 81, false, "no space")
	f.log.Archive, f.log.Gap = "b", second(20)
	expect("at a gap", 82, false, "has a gap")
	f.stored, f.last.err = second(85), nil
	expect("before the next backup", 85, false, "has a gap")
	row.Bases.Archive = "b"
	expect("after it", 90, true, "")
	f.last.err = walarchive.RefusedError{Cause: "no superuser"}
	expect("after a refusal", 96, false, "no superuser")
	row.System, f.log.System = 1, 2
	expect("with a new database", 97, false, "started over")
	f = &follower{log: row.Log, began: second(100)}
	expect("under the next leader", 100, false, "started over")
	f.log.System, f.stored = 1, second(101)
	expect("when the old one is back", 101, true, "")
}

func TestNewDatabaseGetsNoBackupWithoutConsent(t *testing.T) {
	r, m := testRun(t), &manifest{VolumeBackup: api.VolumeBackup{Volume: "data_db"}}
	running := &source{active: true, policy: api.VolumeBackupPolicy{Continuous: "postgres"}}
	record(t, r.store, "db", "first", "old", 1, func(m *manifest) { m.System = 1 })
	succeeds(t, r.sync(t.Context(), "default"))
	succeeds(t, r.settleSystem(m, &source{}, 0))
	equal(t, "the system in a backup after a stop", m.System, 1)
	fails(t, r.settleSystem(m, running, 2), "'cube volume backup now -accept-loss data_db data_db'")

	r.status.Every, r.status.Log.System = time.Hour, 2
	fault, _ := api.WorstBackupFault([]api.VolumeBackupStatus{r.status.Status()}, r.now())
	equal(t, "the fault", fault, api.BackupStartedOver)
	equal(t, "a backup is due", backupDue(fsm.New().Snapshot(), running, r.status, r.now()), false)
	fails(t, r.settleSystem(m, &source{}, 0), "started over")
	succeeds(t, r.settleSystem(m, running, 1))

	added := testRun(t)
	added.status.To = "another store"
	added.volume.Stores = []backupstate.Store{r.status}
	fails(t, added.settleSystem(m, running, 2), "started over")

	r.acceptsLoss = true
	succeeds(t, r.settleSystem(m, running, 2))
	r.step(backupstate.Succeeded{Latest: r.summary(m)})
	equal(t, "a problem after the consent", r.status.Undecided().Any(), false)
}

func TestAdviceKeepsTheLog(t *testing.T) {
	s := testRun(t).store
	storeLog(t, s, "a", 1, 9)
	ctx := api.WithPermissions(t.Context(), &api.Permissions{Owner: true})
	for why, doubt := range map[string]func(f *found, newest, base *manifest){
		"cannot tell":          func(f *found, _, _ *manifest) { f.errors = []api.BackupError{{To: "bucket"}} },
		"may be damaged":       func(_ *found, newest, _ *manifest) { newest.Damaged, newest.To = true, "bucket" },
		"only another cluster": func(_ *found, newest, base *manifest) { newest.Foreign, base.Foreign = true, true },
		"recreated":            func(_ *found, _, base *manifest) { base.Earlier, base.Lineage = true, "earlier" },
	} {
		f := found{name: "data", backups: []*manifest{backupAt(s, "stop", "", 5), backupAt(s, "base", "a", 2)}}
		f.backups[0].Since = second(5)
		doubt(&f, f.backups[0], f.backups[1])
		_, err := f.selectBackup(ctx, api.VolumeBackupSelector{})
		fails(t, err, why)
		fails(t, err, f.backups[1].String()+" with -at 2027-01-01T00:00:09Z")
		_, err = f.selectBackup(ctx, api.VolumeBackupSelector{Backup: "base", At: second(9)})
		succeeds(t, err)
	}
}

// A base that outlives its expiry keeps the log that it needs to start, but not that of all the time since.
func TestTrimmingKeepsEachBaseRestorable(t *testing.T) {
	r, ctx := testRun(t), t.Context()
	name := r.store.archivePrefix("default", r.volume) + "a"
	r.status.Log.Archive = name
	r.follower = func() *follower { return nil }
	storeLog(t, r.store, name, 1, 20)
	x, err := r.store.archive(name).List(ctx)
	succeeds(t, err)
	base := func(id string, n int) *manifest {
		m := backupAt(r.store, id, name, n)
		m.Log.Start -= 2 * pgwal.PageSize
		m.repository.name = path.Join(path.Dir(name), "1")
		succeeds(t, x.CopyTo(ctx, r.store.archive(m.ownLog()), m.Log.Start, m.Log.End))
		return m
	}
	newest, failed, expired, kept := base("newest", 18), base("failed", 14), base("expired", 9), base("kept", 4)
	r.backups = []*manifest{newest, kept}
	succeeds(t, r.trimLogs(ctx, newest.repository, []*manifest{newest, expired, kept}))

	succeeds(t, checkOwnLogs(ctx, r.backups, 1, 1))
	log, err := kept.openLog(ctx)
	succeeds(t, err)
	data, err := io.ReadAll(log.open(ctx))
	succeeds(t, err)
	equal(t, "the length of the log", len(data), 2*pgwal.PageSize)
	_, err = kept.replayed(api.ReplayAll, kept.Time).openLog(ctx)
	fails(t, err, "by its ID")
	for _, gone := range []*manifest{failed, expired} {
		_, err = gone.openLog(ctx)
		equal(t, "the log of backup "+gone.ID+" is gone", isDamage(err), true)
	}
}

func TestBackupAfterStopDoesNotPushOutBaseBeforeShrinking(t *testing.T) {
	sized := func(archive string, size int64) *manifest {
		m := backupAt(store{}, "", archive, 0)
		m.Size = size
		return m
	}
	precious := sized("a", 100)
	backups := []*manifest{sized("a", 10), sized("", 500), sized("a", 10), precious}
	equal(t, "the base is kept", slices.Contains(retained(backups, 1, second(1)), precious), true)
}
