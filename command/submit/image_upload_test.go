package submit

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"cube/api"
	"cube/command/cli"
)

// slowCommits is a cluster that has all layers. Its commits take long, and the first ones fail.
type slowCommits struct {
	api.Cluster
	failures, calls int
}

func (c *slowCommits) BeginImagePush(context.Context, api.ImagePush) ([]api.BlobUpload, error) {
	return nil, nil
}

func (c *slowCommits) CommitImage(context.Context, api.ImagePush, api.WriteMeta) (*api.Image, error) {
	time.Sleep(2 * uploadStallTimeout)
	c.calls++
	if c.calls <= c.failures {
		return nil, api.Errorf(api.CodeBusy, "busy")
	}
	return &api.Image{}, nil
}

func TestPushRetriesSlowCommits(t *testing.T) {
	for failures, want := range map[int]api.Code{maxSlowCommits: "", maxSlowCommits + 1: api.CodeBusy} {
		synctest.Test(t, func(t *testing.T) {
			s := &cli.Session{Meta: &cli.Meta{Now: time.Now, Stderr: io.Discard}}
			c := &slowCommits{failures: failures}
			_, err := uploadImage(t.Context(), s, c, api.ImagePush{Namespace: "shop", Name: "web"}, nil, false)
			if api.CodeOf(err) != want || c.calls != maxSlowCommits+1 {
				t.Errorf("%d failures: got %v after %d commits, want code %q", failures, err, c.calls, want)
			}
		})
	}
}
