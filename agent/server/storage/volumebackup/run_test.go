//go:build integration

package volumebackup

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/lib/restic"
	"cube/internal/protocol/rpc"
)

// dump runs a backup that keeps one. Its node stores the content, and then lets report change the result.
func dump(t *testing.T, r *run, content string, report func(*rpc.BackupResult, http.Handler) error,
	changes ...func(*source)) (*manifest, error) {
	succeeds(t, r.sync(t.Context(), "default"))
	from := &source{VolumeHome: r.volume.VolumeHome, job: &api.Job{Name: "db"}, task: &api.Task{Name: "db"},
		policy: api.VolumeBackupPolicy{Keep: 1, Command: []string{"dump"}}}
	for _, change := range changes {
		change(from)
	}
	node := func(ctx context.Context, o rpc.BackupOrder, h http.Handler,
		_ func(api.VolumeBackupProgress)) (*rpc.BackupResult, error) {
		sum, err := restic.Repository{Handler: h, Password: o.Password}.BackUpStream(ctx,
			func(_ context.Context, w io.Writer) error {
				_, err := io.WriteString(w, content)
				return err
			}, func(_, _ int64) {})
		result := &rpc.BackupResult{Snapshot: sum.Snapshot, Files: 1, Size: 1}
		return result, errors.Join(err, report(result, h))
	}
	return r.backUp(t.Context(), from, &api.Node{Volumes: []api.NodeVolume{{Name: from.Volume}}}, node,
		func(api.VolumeBackupProgress) {})
}

func honest(*rpc.BackupResult, http.Handler) error { return nil }

func filesOf(t *testing.T, m *manifest, folder string) string {
	files, err := m.repository.files(t.Context(), folder)
	succeeds(t, err)
	return strings.Join(files, " ")
}

func TestOnlyAGoodBackupChangesTheRepository(t *testing.T) {
	t.Parallel()
	r := testRun(t)
	first, err := dump(t, r, rand.Text(), honest)
	succeeds(t, err)
	before := filesOf(t, first, "")
	_, err = dump(t, r, rand.Text(), func(result *rpc.BackupResult, _ http.Handler) error {
		result.Snapshot = first.ID
		return nil
	})
	fails(t, err, "has not stored")
	equal(t, "the files after a failure", filesOf(t, first, ""), before)

	succeeds(t, r.store.Put(t.Context(), first.repository.folder()+"/locks/"+first.ID, []byte("stale")))
	second, err := dump(t, r, rand.Text(), honest)
	succeeds(t, err)
	equal(t, "snapshots", filesOf(t, first, "snapshots"), first.repository.folder()+"/snapshots/"+second.ID)
	equal(t, "old packs remain", strings.Contains(filesOf(t, first, ""), strings.Fields(before)[1]), false)
	equal(t, "the error", r.status.Error, "")
}

func TestDamageStartsANewRepository(t *testing.T) {
	t.Parallel()
	r := testRun(t)
	first, err := dump(t, r, "orders", honest)
	succeeds(t, err)
	pack := strings.Fields(filesOf(t, first, "data"))[0]
	content, err := r.store.Get(t.Context(), pack, 1<<20)
	succeeds(t, err)
	content[20]++
	succeeds(t, r.store.Put(t.Context(), pack, content))
	fails(t, r.verify(t.Context(), first.repository), "damaged")

	r.status.Synced, r.status.Damage = false, ""
	succeeds(t, r.sync(t.Context(), "default"))
	equal(t, "the damage outlives the state", r.status.Damage != "", true)

	second, err := dump(t, r, "orders", honest)
	succeeds(t, errors.Join(err, r.sync(t.Context(), "default")))
	equal(t, "same repository", first.repository.holds(second), false)
	equal(t, "damage", r.status.Damage, "")
	equal(t, "the old backup is kept and marked", len(r.backups) == 2 && r.backups[1].Damaged, true)
}

func TestAHostileIndexNeverEntersTheRepository(t *testing.T) {
	t.Parallel()
	r := testRun(t)
	first, err := dump(t, r, "orders", honest)
	succeeds(t, err)
	before := filesOf(t, first, "index") + filesOf(t, first, "snapshots")
	hostile := func(_ *rpc.BackupResult, h http.Handler) error {
		name := fmt.Sprintf("/index/%x", sha256.Sum256([]byte("junk")))
		h.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("POST", name, strings.NewReader("junk")))
		return nil
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	r.store.leadership = ended // The attempt can't be rolled back, as if the leader had died.
	_, err = dump(t, r, "more orders", hostile)
	fails(t, err, "an index is invalid")
	equal(t, "what restic sees", filesOf(t, first, "index")+filesOf(t, first, "snapshots"), before)
	equal(t, "there are leftovers", filesOf(t, first, "incoming") != "", true)

	second, err := dump(t, r, "orders", honest)
	succeeds(t, errors.Join(err, r.sync(t.Context(), "default"), r.verify(t.Context(), first.repository)))
	equal(t, "same repository", first.repository.holds(second), true)
	equal(t, "leftovers", filesOf(t, first, "incoming"), "")
}

func TestWritersCannotPushOutABackup(t *testing.T) {
	t.Parallel()
	r := testRun(t)
	count := func() int { return len(strings.Fields(filesOf(t, r.backups[0], "snapshots"))) }
	first, err := dump(t, r, "orders", honest, func(from *source) { from.policy.Every = time.Hour })
	succeeds(t, err)
	good, err := dump(t, r, "junk", honest)
	succeeds(t, err)
	succeeds(t, r.sync(t.Context(), "default"))
	equal(t, "the last good backup", r.status.LastID, good.ID)
	equal(t, "backups", count(), 2)

	changed, err := r.expire(t.Context(), []*manifest{first}, 2*time.Hour)
	equal(t, "extended backups", fmt.Sprint(len(changed), err), "0 <nil>")
	_, err = r.expire(t.Context(), []*manifest{first}, 0)
	succeeds(t, err)
	equal(t, "backups after an administrator's request", count(), 1)
}
