package clustertest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/agent/server"
	"cube/agent/server/core/replica"
	"cube/agent/server/storage/backup"
	"cube/api"
	"cube/fsm"
	"cube/internal/protocol/seal"
	"cube/internal/test/cubetest"
	"cube/internal/test/memnet"
)

func directoryTarget(dir string, every time.Duration, keep int) api.BackupStore {
	return api.BackupStore{To: dir, Every: every.String(), Keep: &keep}
}

// startWithBackups starts a new cluster with a single server and waits until it has tried to write its first backups.
func startWithBackups(t *testing.T, log hclog.Logger, stores ...api.BackupStore) *cubetest.Server {
	return startWithStores(t, func(cfg *server.Config) { cfg.Logger = log }, stores...)
}

func startWithStores(t *testing.T, change func(*server.Config), stores ...api.BackupStore) *cubetest.Server {
	m := cubetest.LeaderOf(cubetest.Empty(t).StartServer(1, "s1", cubetest.With(change)))
	m.Configure(api.Settings{Backups: stores})
	time.Sleep(time.Second)
	return m
}

// resume ends the hold after a restore, so that the cluster writes backups again.
func resume(m *cubetest.Server) {
	m.T.Helper()
	time.Sleep(time.Second) // The restore has ended the leadership.
	cubetest.WantCode(m.T, cubetest.LeaderOf(m).Snapshots.Resume(cubetest.AsOwner(), api.WriteMeta{}), "")
}

func backups(m *cubetest.Server) *api.BackupList {
	m.T.Helper()
	list, err := m.Backups.ListBackups(cubetest.AsOwner())
	if err != nil {
		m.T.Fatal(err)
	}
	return list
}

func backUp(m *cubetest.Server) api.Backup {
	m.T.Helper()
	list, err := m.Backups.BackUp(cubetest.AsOwner(), api.WriteMeta{})
	if err != nil || len(list.Errors) > 0 {
		m.T.Fatal(list, err)
	}
	return list.Backups[0]
}

// wantBackupProblem checks the cluster's backup problem. An empty severity means that there must be none.
func wantBackupProblem(m *cubetest.Server, severity api.Severity, reason string) {
	m.T.Helper()
	status, _, err := m.Status.ClusterStatus(api.WithPermissions(context.Background(), &api.Permissions{Owner: true}),
		api.Query{})
	if err != nil {
		m.T.Fatal(err)
	}
	found := slices.DeleteFunc(status.Problems,
		func(p api.Problem) bool { return !strings.Contains(p.Summary, "Backup") })
	if severity == "" && len(found) == 0 {
		return
	}
	if len(found) != 1 || found[0].Severity != severity || !strings.Contains(found[0].Reason, reason) {
		m.T.Errorf("got %+v, want %q with %q", found, severity, reason)
	}
}

type sharedLog struct {
	sync.Mutex
	bytes.Buffer
}

func (l *sharedLog) count(text string) int {
	l.Lock()
	defer l.Unlock()
	return strings.Count(l.String(), text)
}

func TestBackupsSurviveStoreOutage(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		steady, flaky, log := t.TempDir(), t.TempDir(), &sharedLog{}
		m := startWithBackups(t, hclog.New(&hclog.LoggerOptions{Output: log, Mutex: log}),
			directoryTarget(steady, time.Minute, 5), directoryTarget(flaky, time.Minute, 3))
		m.Register(cubetest.Job("web", 0))
		wantFiles := func(dir string, backups int) {
			t.Helper()
			if files, err := filepath.Glob(filepath.Join(dir, "cube-*")); err != nil || len(files) != 2*backups {
				t.Errorf("got %v, %v, want %d backups", files, err, backups)
			}
		}
		time.Sleep(20 * time.Minute)
		wantBackupProblem(m, "", "")

		if err := os.Rename(flaky, flaky+"-away"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		wantBackupProblem(m, api.SeverityWarning, "the directory does not exist")
		time.Sleep(9 * time.Minute)
		wantBackupProblem(m, api.SeverityError, "The last verified backup is from 2000-01-01 00:20 UTC.")
		wantFiles(flaky+"-away", 3)
		_, err := backups(m).Latest()
		cubetest.WantWords(t, err, "failed to find the latest backup")

		if err := os.Rename(flaky+"-away", flaky); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		wantBackupProblem(m, "", "")
		time.Sleep(29 * time.Minute)
		wantFiles(steady, 5)
		wantFiles(flaky, 3)
		// One store has all 61 backups of the hour, and the other has missed 10.
		for text, want := range map[string]int{"backup failed": 1, "backup succeeded": 1, "verified a backup": 112} {
			if got := log.count(text); got != want {
				t.Errorf("%q was logged %d times, want %d", text, got, want)
			}
		}
	})
}

func TestBackupScheduleSurvivesLeaderChanges(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c, dir := cubetest.Empty(t), t.TempDir()
		servers := c.StartThree()
		first := cubetest.LeaderOf(servers...)
		first.Configure(api.Settings{Backups: []api.BackupStore{directoryTarget(dir, 3*time.Minute, 10)}})
		time.Sleep(time.Minute)
		first.Crash()
		second := cubetest.LeaderOf(slices.DeleteFunc(servers, func(m *cubetest.Server) bool { return m == first })...)
		for range 6 { // Restarts that are more frequent than backups must neither postpone nor add any.
			time.Sleep(time.Minute)
			second.RestartLeadership()
		}
		list := backups(second).Backups
		if len(list) != 3 {
			t.Fatalf("got %+v, want 3 backups", list)
		}
		for i, b := range list[1:] {
			if gap := list[i].Verified.Sub(b.Verified); gap.Round(10*time.Second) != 3*time.Minute {
				t.Errorf("%s followed %s after %s", list[i].Name, b.Name, gap)
			}
		}
	})
}

func TestStatusNamesServersThatDontShareTheDirectory(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		disks := t.TempDir()
		servers := cubetest.Empty(t).StartThree(cubetest.With(func(cfg *server.Config) {
			cfg.Faults.WrapStore = func(backup.Store) backup.Store {
				return backup.NewDirectory(filepath.Join(disks, cfg.Name))
			}
		}))
		mount := func(m *cubetest.Server, id string) {
			dir := filepath.Join(disks, m.Replica.Name())
			cubetest.WantCode(t, os.MkdirAll(dir, 0o700), "")
			cubetest.WantCode(t, os.WriteFile(filepath.Join(dir, ".cube-store"), []byte(id), 0o600), "")
		}
		leader := cubetest.LeaderOf(servers...)
		wantProblems := func(count int, words string) {
			t.Helper()
			time.Sleep(time.Minute)
			status, _, err := leader.Status.ClusterStatus(cubetest.AsOwner(), api.Query{})
			cubetest.WantCode(t, err, "")
			if text := fmt.Sprint(status.Problems); strings.Count(text, words) != count {
				t.Errorf("want %q %d times, got %s", words, count, text)
			}
		}
		mount(leader, "own")
		leader.Configure(api.Settings{Backups: []api.BackupStore{{To: "/backups"}}})
		wantProblems(2, "/backups: the directory does not exist")
		for _, m := range servers {
			mount(m, m.Replica.Name())
		}
		wantProblems(2, "/backups is another directory")
		for _, m := range servers {
			mount(m, "shared")
		}
		wantProblems(0, "/backups")
	})
}

// faultyStore changes the snapshots that it returns.
type faultyStore struct {
	backup.Store
	fault atomic.Pointer[func([]byte) []byte]
}

func (s *faultyStore) Get(ctx context.Context, name string, limit int64) ([]byte, error) {
	content, err := s.Store.Get(ctx, name, limit)
	if fault := s.fault.Load(); err == nil && fault != nil && strings.HasSuffix(name, ".state") {
		content = (*fault)(content)
	}
	return content, err
}

func TestBadBackupsAreNeitherVerifiedNorRestored(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		dir := t.TempDir()
		store := &faultyStore{}
		m := startWithStores(t, func(cfg *server.Config) {
			cfg.Faults.WrapStore = func(s backup.Store) backup.Store {
				store.Store = s
				return store
			}
		}, directoryTarget(dir, time.Minute, 1))
		for want, fault := range map[string]func([]byte) []byte{
			"the file is incomplete":       func(b []byte) []byte { return b[:len(b)/2] },
			"the file is incomplete (0 of": func([]byte) []byte { return nil },
			"the file has changed":         func(b []byte) []byte { b[len(b)/2]++; return b },
		} {
			good, epoch := backUp(m), m.Snapshot().Epoch()
			store.fault.Store(&fault)
			time.Sleep(2*time.Minute + time.Second)
			wantBackupProblem(m, api.SeverityError, want)
			files, _ := filepath.Glob(filepath.Join(dir, "cube-*"))
			if list := backups(m).Backups; len(files) != 2 || !reflect.DeepEqual(list, []api.Backup{good}) {
				t.Errorf("%s: the store has %q and lists %+v, want only %+v", want, files, list, good)
			}
			m.As("root").Expect(400, want, "POST /v1/operator/backups/"+good.Name+"/restore", "")
			if m.Snapshot().Epoch() != epoch {
				t.Errorf("%s, but it was restored", want)
			}
			store.fault.Store(nil)
		}
		for _, name := range []string{"cube-20270101-000000-aaaaaaaa-0", "..%2Fraft", "latest"} {
			m.As("root").Expect(404, "not found", "POST /v1/operator/backups/"+name+"/restore", "")
		}
	})
}

// hangingStore accepts no files and reports no error, like a store behind a firewall that drops large packets.
type hangingStore struct{ backup.Store }

func (hangingStore) Put(ctx context.Context, _ string, _ []byte) error {
	<-ctx.Done()
	return context.Cause(ctx)
}

func TestHangingStoreIsOverdue(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		m := startWithStores(t, func(cfg *server.Config) {
			cfg.Faults.WrapStore = func(s backup.Store) backup.Store { return hangingStore{s} }
		}, directoryTarget(t.TempDir(), time.Minute, 1))
		wantBackupProblem(m, "", "")
		time.Sleep(2 * time.Minute)
		wantBackupProblem(m, api.SeverityError, "has not finished")
	})
}

func TestNewClusterNeitherHidesNorDeletesOldBackups(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		dir := t.TempDir()
		old := startWithBackups(t, nil, directoryTarget(dir, time.Minute, 1))
		old.Register(cubetest.Job("web", 0))
		last := backUp(old)
		key, err := old.Keyring.ClusterKey()
		if err != nil {
			t.Fatal(err)
		}
		old.Crash()

		m := startWithBackups(t, nil, directoryTarget(dir, time.Minute, 1))
		time.Sleep(3 * time.Minute)
		list := backups(m)
		if list.Locked != 1 || len(list.Backups) != 1 || list.Backups[0].Cluster != m.Replica.ClusterID() {
			t.Fatalf("without the old key, the list is %+v", list)
		}
		list, err = m.Backups.FindBackups(cubetest.AsOwner(), api.BackupSearch{RecoveryKey: key.RecoveryKey()})
		cubetest.WantCode(t, err, "")
		if latest, err := list.Latest(); err != nil || latest.Name != last.Name {
			t.Fatalf("the latest of %+v is %+v, %v", list, latest, err)
		}
		m.As("root").Expect(400, "another key", "POST /v1/operator/backups/"+last.Name+"/restore", "")
		err = m.Backups.RestoreBackup(cubetest.AsOwner(), last.Name, api.RestoreOptions{WithoutKey: true},
			api.WriteMeta{})
		cubetest.WantWords(t, err, "another key")
		withKey := api.RestoreOptions{RecoveryKey: key.RecoveryKey()}
		err = m.Backups.RestoreBackup(cubetest.AsOwner(), last.Name, withKey, api.WriteMeta{})
		if err != nil || m.Snapshot().Job("web") == nil {
			t.Fatalf("the job was not restored: %v", err)
		}

		resume(m)
		time.Sleep(3*time.Minute + time.Second)
		list = backups(m)
		latest, err := list.Latest()
		if err != nil || latest.Cluster != last.Cluster || latest.Name == last.Name ||
			!slices.ContainsFunc(list.Backups, func(b api.Backup) bool { return b.Name == last.Name }) {
			t.Errorf("after the restore, the latest of %+v is %+v, %v", list, latest, err)
		}
		files, _ := filepath.Glob(filepath.Join(dir, "*"))
		for _, file := range files {
			if content, _ := os.ReadFile(file); bytes.Contains(content, []byte(key.RecoveryKey())) {
				t.Errorf("%s contains the recovery key", file)
			}
		}
	})
}

// plant writes a file like someone who has access to the store but not to the key.
func plant(t *testing.T, dir, name string, content []byte) {
	t.Helper()
	cubetest.WantCode(t, os.WriteFile(filepath.Join(dir, name), content, 0o600), "")
}

func storedFile(t *testing.T, dir, name string) []byte {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(dir, name))
	cubetest.WantCode(t, err, "")
	return content
}

func TestForgedBackupIsNotRestored(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		dir, second := t.TempDir(), t.TempDir()
		m := startWithBackups(t, nil, directoryTarget(dir, time.Hour, 5), directoryTarget(second, time.Hour, 5))
		b := backUp(m)
		key, err := m.Keyring.ClusterKey()
		if err != nil {
			t.Fatal(err)
		}
		m.Granted("mallory", api.RoleAdmin, api.AllNamespaces)
		withKey := api.RestoreOptions{RecoveryKey: key.RecoveryKey()}
		fresh := startWithBackups(t, nil, directoryTarget(dir, time.Hour, 5))
		for _, forged := range [][]byte{m.SaveSnapshot(), storedFile(t, dir, backUp(m).Name+".state")} {
			plant(t, dir, b.Name+".state", forged)
			err := fresh.Backups.RestoreBackup(cubetest.AsOwner(), b.Name, withKey, api.WriteMeta{})
			cubetest.WantWords(t, err, "the file has changed")
			fresh.As("mallory").Expect(403, "", "GET /v1/operator/backups", "")
		}

		m.Crash()
		m = startWithBackups(t, nil, directoryTarget(dir, time.Hour, 5), directoryTarget(second, time.Hour, 5))
		err = m.Backups.RestoreBackup(cubetest.AsOwner(), b.Name, withKey, api.WriteMeta{})
		if err != nil || m.Replica.ClusterID() != b.Cluster {
			t.Fatalf("the copy in the second store was not restored: %v", err)
		}
	})
}

func TestLatestDoesNotSkipAnOverwrittenManifest(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		dir := t.TempDir()
		m := startWithBackups(t, nil, directoryTarget(dir, time.Hour, 3))
		newest := backUp(m).Name + ".manifest"
		plant(t, dir, newest, seal.NewKey().Seal("", nil))
		_, err := backups(m).Latest()
		cubetest.WantWords(t, err, "cannot read "+newest)
	})
}

func TestPlantedBackupsAffectNeitherNamesNorRetention(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		dir := t.TempDir()
		m := startWithBackups(t, nil, directoryTarget(dir, time.Hour, 3))
		written := []api.Backup{backUp(m)}
		for _, at := range []string{"20500101-000000", "20600101-000000", "99991231-235959"} {
			series := written[0].Name[len("cube-"+at):]
			for _, suffix := range []string{".state", ".manifest"} {
				plant(t, dir, "cube-"+at+series+suffix, storedFile(t, dir, written[0].Name+suffix))
			}
		}
		written = append(written, backUp(m), backUp(m))
		slices.Reverse(written)
		if list := backups(m); len(list.Errors) != 3 || !reflect.DeepEqual(list.Backups, written) {
			t.Errorf("got %+v, want errors for the 3 planted backups, and %+v", list, written)
		}
	})
}

func TestBackupStoresAreHiddenFromNamespaceReaders(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		m := startWithBackups(t, nil, directoryTarget(filepath.Join(t.TempDir(), "private"), time.Hour, 1))
		for namespace, visible := range map[string]bool{api.AllNamespaces: true, "shop": false} {
			reader := &api.Permissions{Grants: []api.Grant{{Role: api.RoleViewer, Namespace: namespace}}}
			status, _, err := m.Status.ClusterStatus(api.WithPermissions(t.Context(), reader), api.Query{})
			text := fmt.Sprintf("%+v", status)
			if err != nil || !strings.Contains(text, "The latest attempt failed") ||
				strings.Contains(text, "private") != visible || strings.Contains(text, "not exist") != visible {
				t.Errorf("a viewer of %q gets %s, %v", namespace, text, err)
			}
		}
	})
}

func TestFollowersKnowTheirBackupDisk(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c, dir := cubetest.Empty(t), t.TempDir()
		servers := c.StartThree()
		first := cubetest.LeaderOf(servers...)
		first.Configure(api.Settings{Backups: []api.BackupStore{directoryTarget(dir, time.Hour, 1)}})
		time.Sleep(time.Second)
		cubetest.WantCode(t, errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o700)), "")
		first.Crash()
		second := cubetest.LeaderOf(slices.DeleteFunc(servers, func(m *cubetest.Server) bool { return m == first })...)
		time.Sleep(time.Minute)
		wantBackupProblem(second, api.SeverityError, "disk is not mounted")
	})
}

func TestRehearsalNeverBecomesLatest(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		target := directoryTarget(t.TempDir(), time.Hour, 1)
		production := startWithBackups(t, hclog.NewNullLogger(), target)
		if _, err := production.Replica.Apply(&fsm.RegisterJobs{Jobs: []*api.Job{idleJob()}},
			replica.LoopOrigin("test")); err != nil {
			t.Fatal(err)
		}
		want := backUp(production)
		key, err := production.Membership.RecoveryKey(cubetest.AsOwner())
		if err != nil {
			t.Fatal(err)
		}
		restore := func(m *cubetest.Server, name string) api.Backup {
			err := m.Backups.RestoreBackup(cubetest.AsOwner(), name, api.RestoreOptions{RecoveryKey: key.Key},
				api.WriteMeta{})
			if err != nil {
				t.Fatal(err)
			}
			resume(m)
			time.Sleep(time.Minute)
			return backUp(m)
		}
		restore(startWithBackups(t, hclog.NewNullLogger(), target), want.Name)
		list := backups(production)
		if got, err := list.Latest(); got.Name != want.Name || !list.Backups[0].Foreign {
			t.Errorf("got %q, %v, want %q from %+v", got.Name, err, want.Name, list.Backups)
		}
	})
}

func idleJob() *api.Job {
	task := api.DefaultTask("web")
	task.Image = "cube/hello:1"
	j := &api.Job{Name: "web", Type: api.JobService, Priority: 50, Tasks: []*api.Task{task}}
	j.Canonicalize()
	return j
}
