package server

import (
	"bytes"
	"testing"

	"cube/api"
	"cube/fsm"
	"cube/internal/lib/ociarchive/archivetest"
	"cube/internal/lib/rpc"
	"cube/internal/memnet"
)

func TestAttackImagesWithoutPermission(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newCluster(t)
		m := leaderOf(c.start(1, "s1", t.TempDir(), nil))
		ctx, w := asOwner(), api.WriteMeta{}
		image := archivetest.NewFor(t, "amd64", "app")
		push := api.ImagePush{Namespace: "default", Name: "web", Tag: "1", ImageManifest: image.ImageManifest}
		for _, b := range image.Blobs() {
			_, err := m.UploadBlob(ctx, "default", api.BlobUpload{Blob: b}, bytes.NewReader(image.Content[b.Digest]))
			wantCode(t, err, "")
		}
		_, err := m.CommitImage(ctx, push, w)
		wantCode(t, err, "")

		eve := api.WithPermissions(ctx,
			&api.Permissions{Who: "eve", Grants: []api.Grant{{Role: api.RoleDeveloper, Namespace: "blog"}}})
		if images, _, err := m.ListImages(eve, api.Query{}); len(images) > 0 || err != nil {
			t.Errorf("another namespace sees %v, %v", images, err)
		}
		_, err = m.BeginImagePush(eve, push)
		wantCode(t, err, api.CodeForbidden)
		_, err = m.UploadBlob(eve, "default", api.BlobUpload{Blob: image.Config}, nil)
		wantCode(t, err, api.CodeForbidden)
		_, err = m.UploadBlob(eve, "blog", api.BlobUpload{Blob: api.Blob{Digest: "sha256:../../raft.db", Size: 1}}, nil)
		wantCode(t, err, api.CodeInvalid)
		_, err = m.CommitImage(eve, push, w)
		wantCode(t, err, api.CodeForbidden)
		wantCode(t, m.DeleteImage(eve, api.ImageRemoval{Namespace: "default", Image: "web:1"}, w), api.CodeForbidden)

		n := c.node(1)
		n.row.Attributes["cpu.arch"] = "amd64"
		n.connect(m)
		n.register(m)
		j := job("web", 1)
		j.Tasks[0].Image = "cube.internal/web:1"
		m.register(j)
		m.until("placed", func(s *fsm.Snapshot) bool { return s.Summary("web").Counts.Pending == 1 })
		r := rpc.ImageRequest{Node: n.row.ID, Allocation: n.poll().Assignments[0].ID, Image: image.Digest()}
		_, err = m.ImageManifest(ctx, r)
		wantCode(t, err, "")
		r.Node = c.node(2).row.ID
		_, err = m.OpenImageBlob(ctx, r, image.Digest())
		wantCode(t, err, api.CodeForbidden)
	})
}
