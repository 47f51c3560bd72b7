package clustertest

import (
	"bytes"
	"testing"

	"cube/api"
	"cube/fsm"
	"cube/internal/lib/ociarchive/archivetest"
	"cube/internal/protocol/rpc"
	"cube/internal/test/cubetest"
	"cube/internal/test/memnet"
)

func TestAttackImagesWithoutPermission(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.Empty(t)
		m := cubetest.LeaderOf(c.StartServer(1, "s1"))
		ctx, w := cubetest.AsOwner(), api.WriteMeta{}
		image := archivetest.NewFor(t, "amd64", "app")
		push := api.ImagePush{Namespace: "default", Name: "web", Tag: "1", ImageManifest: image.ImageManifest}
		for _, b := range image.Blobs() {
			_, err := m.Images.UploadBlob(ctx, "default", api.BlobUpload{Blob: b},
				bytes.NewReader(image.Content[b.Digest]))
			cubetest.WantCode(t, err, "")
		}
		_, err := m.Images.CommitImage(ctx, push, w)
		cubetest.WantCode(t, err, "")

		eve := api.WithPermissions(ctx,
			&api.Permissions{Who: "eve", Grants: []api.Grant{{Role: api.RoleDeveloper, Namespace: "blog"}}})
		if images, _, err := m.Images.ListImages(eve, api.Query{}); len(images) > 0 || err != nil {
			t.Errorf("another namespace sees %v, %v", images, err)
		}
		_, err = m.Images.BeginImagePush(eve, push)
		cubetest.WantCode(t, err, api.CodeForbidden)
		_, err = m.Images.UploadBlob(eve, "default", api.BlobUpload{Blob: image.Config}, nil)
		cubetest.WantCode(t, err, api.CodeForbidden)
		_, err = m.Images.UploadBlob(eve, "blog",
			api.BlobUpload{Blob: api.Blob{Digest: "sha256:../../raft.db", Size: 1}}, nil)
		cubetest.WantCode(t, err, api.CodeInvalid)
		_, err = m.Images.CommitImage(eve, push, w)
		cubetest.WantCode(t, err, api.CodeForbidden)
		cubetest.WantCode(t, m.Images.DeleteImage(eve, api.ImageRemoval{Namespace: "default", Image: "web:1"}, w),
			api.CodeForbidden)

		n := c.FakeNode(1)
		n.Row.Attributes["cpu.arch"] = "amd64"
		n.Connect(m)
		n.Register(m)
		j := cubetest.Job("web", 1)
		j.Tasks[0].Image = "cube.internal/web:1"
		m.Register(j)
		m.Until("placed", func(s *fsm.Snapshot) bool { return s.Summary("web").Counts.Pending == 1 })
		r := rpc.ImageRequest{Node: n.Row.ID, Allocation: n.Poll().Assignments[0].ID, Image: image.Digest()}
		_, err = m.Images.ImageManifest(ctx, r)
		cubetest.WantCode(t, err, "")
		r.Node = c.FakeNode(2).Row.ID
		_, err = m.Images.OpenImageBlob(ctx, r, image.Digest())
		cubetest.WantCode(t, err, api.CodeForbidden)
	})
}
