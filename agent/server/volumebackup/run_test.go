//go:build integration

package volumebackup

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"cube/api"
	"cube/internal/lib/restic"
	"cube/internal/lib/rpc"
)

// dump runs a backup that keeps one. Its node stores the content, and then lets report change the result.
func dump(t *testing.T, r *run, content string, report func(*rpc.BackupResult) error) (*manifest, error) {
	succeeds(t, r.sync(t.Context(), "default"))
	from := &source{VolumeCopy: r.volume.VolumeCopy, job: &api.Job{Name: "db"}, task: &api.Task{Name: "db"},
		policy: api.VolumeBackupPolicy{Keep: 1, Command: []string{"dump"}}}
	node := func(ctx context.Context, o rpc.BackupOrder, h http.Handler,
		_ func(api.VolumeBackupProgress)) (*rpc.BackupResult, error) {
		sum, err := restic.Repository{Handler: h, Password: o.Password}.BackUpStream(ctx,
			func(_ context.Context, w io.Writer) error {
				_, err := io.WriteString(w, content)
				return err
			}, func(_, _ int64) {})
		result := &rpc.BackupResult{Snapshot: sum.Snapshot, Files: 1, Size: 1}
		return result, errors.Join(err, report(result))
	}
	return r.backUp(t.Context(), from, &api.Node{Volumes: []api.NodeVolume{{Name: from.Volume}}}, node,
		func(api.VolumeBackupProgress) {})
}

func honest(*rpc.BackupResult) error { return nil }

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
	_, err = dump(t, r, rand.Text(), func(result *rpc.BackupResult) error {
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
