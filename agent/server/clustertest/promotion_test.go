package clustertest

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"cube/api"
	"cube/internal/lib/ociarchive/archivetest"
	"cube/internal/test/cubetest"
	"cube/internal/test/memnet"
)

const file = `
job "app" {
  type = "batch"
  task "built" {
    build {}
  }
  task "pushed" { image = "cube.internal/tool:1" }
  task "db" {
    image = %q
    volume "data" { destination = "/data" }
  }
}`

func TestPromote(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		m := cubetest.LeaderOf(cubetest.Empty(t).StartThree()...)
		ctx, w := cubetest.AsOwner(), api.WriteMeta{}
		push := func(name, tag, content string) string {
			image := archivetest.NewFor(t, "amd64", content)
			for _, b := range image.Blobs() {
				_, err := m.Images.UploadBlob(ctx, "staging", api.BlobUpload{Blob: b},
					bytes.NewReader(image.Content[b.Digest]))
				cubetest.WantCode(t, err, "")
			}
			_, err := m.Images.CommitImage(ctx,
				api.ImagePush{Namespace: "staging", Name: name, Tag: tag, ImageManifest: image.ImageManifest}, w)
			cubetest.WantCode(t, err, "")
			return image.Digest()
		}
		stage := func(digit string) {
			push("tool", "1", "tool"+digit)
			_, err := m.Jobs.RegisterJobs(ctx, api.Submission{Namespace: "staging",
				Source: fmt.Sprintf(file, "postgres:18@sha256:"+strings.Repeat(digit, 64)),
				Built:  []api.BuiltImage{{Job: "staging:app", Task: "built", Digest: push("built", "", digit)}}}, w)
			cubetest.WantCode(t, err, "")
			push("tool", "1", "untested")
		}
		sub := api.Submission{Source: fmt.Sprintf(file, "postgres:18"), From: "staging"}
		promote := func(inStaging api.AccessRole) error {
			_, err := m.Jobs.RegisterJobs(api.WithPermissions(ctx, &api.Permissions{Who: "ada", Grants: []api.Grant{
				{Role: api.RoleCI, Namespace: "default"}, {Role: inStaging, Namespace: "staging"}}}), sub, w)
			return err
		}
		same := func() {
			t.Helper()
			for _, tested := range m.Snapshot().Job("staging:app").Tasks {
				if got := m.Snapshot().Job("app").Task(tested.Name).Image; got != tested.Image {
					t.Errorf("production has %s, and staging %s", got, tested.Image)
				}
			}
		}
		cubetest.WantWords(t, promote(api.RoleCI), "it doesn't exist")
		stage("1")
		cubetest.WantCode(t, promote(api.RoleViewer), api.CodeForbidden)
		if _, err := m.Jobs.PlanJobs(ctx, sub); err != nil || m.Snapshot().Namespace("default").StoredBytes > 0 {
			t.Fatalf("the plan has failed or stored something: %v", err)
		}
		cubetest.WantCode(t, promote(api.RoleCI), "")
		same()

		stage("2")
		cubetest.WantWords(t, promote(api.RoleCI), "add -pull")
		sub.Pull = api.PullAll
		cubetest.WantCode(t, promote(api.RoleCI), "")
		same()
		sub.Source = fmt.Sprintf(file, "postgres:19")
		cubetest.WantWords(t, promote(api.RoleCI), "the file says postgres:19")

		m.Register(cubetest.TenantJob("staging:web", 1))
		sub = api.Submission{Job: cubetest.Job("web", 1), From: "staging"}
		cubetest.WantWords(t, promote(api.RoleCI), "has not been deployed successfully")
	})
}
