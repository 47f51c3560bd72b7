package clustertest

import (
	"encoding/json"
	"strings"
	"testing"

	"cube/agent/server/core/keyring"
	"cube/api"
	"cube/fsm"
	"cube/internal/test/cubetest"
	"cube/internal/test/memnet"
)

func TestJobHistory(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		ctx := cubetest.AsOwner()
		c := cubetest.Empty(t)
		m := cubetest.LeaderOf(c.StartServer(1, "s1", cubetest.Dev))
		ada := api.WriteMeta{Who: "ada@host"}
		for _, key := range []string{"hush", "other"} {
			if _, err := m.Jobs.RegisterJobs(ctx, api.Submission{Source: secretFile,
				Variables: map[string]string{"key": key}}, ada); err != nil {
				t.Fatal(err)
			}
		}
		if v, err := m.Jobs.TagVersion(ctx, "web", api.TagRequest{Version: api.VersionPrevious, Tag: "good"},
			ada); err != nil || v.Version != 1 || len(v.Tags) != 1 {
			t.Fatalf("TagVersion returned %+v, %v", v, err)
		}
		once := api.WriteMeta{RequestID: "once", Who: "bob@host"}
		reverted, err := m.Jobs.RevertJob(ctx, "web", api.RevertRequest{To: "good"}, once)
		if err != nil || reverted.Jobs[0].Version != 3 || reverted.Jobs[0].Evaluation == "" {
			t.Fatalf("RevertJob returned %+v, %v", reverted, err)
		}
		if again, err := m.Jobs.RevertJob(ctx, "web", api.RevertRequest{To: "good"}, once); err != nil ||
			again.Jobs[0] != reverted.Jobs[0] {
			t.Errorf("repeated request: got %+v, %v", again, err)
		}
		key, _ := m.Keyring.ClusterKey()
		web := m.Snapshot().Job("web")
		if got, err := keyring.OpenTask(key, web, web.Tasks[0]); got.Env["KEY"] != "hush" {
			t.Errorf("the reverted job has KEY=%q: %v", got.Env["KEY"], err)
		}
		if r, err := m.Jobs.ScaleJob(ctx, "web", api.ScaleRequest{Count: 4}, ada); err != nil ||
			r.Jobs[0].Version != 3 ||
			!r.Jobs[0].Changed {
			t.Errorf("ScaleJob returned %+v, %v", r, err)
		}
		history, _, err := m.Jobs.JobHistory(ctx, "web", api.Query{})
		if err != nil || len(history) != 3 {
			t.Fatalf("got %d versions, %v", len(history), err)
		}
		now, first := history[0], history[2]
		if now.Job.SubmittedBy != "bob@host" || now.Job.Origin != "rolled back to version 1 (good)" ||
			now.Job.Scaled.By != "ada@host" || first.Diff != nil || first.Job.Tags[0] != "good" {
			t.Errorf("got history %+v, %+v", now.Job, first)
		}
		text, _ := json.Marshal(history)
		if strings.Contains(string(text), "hush") || now.Diff.Kind != api.DiffEdited {
			t.Errorf("the history contains a secret, or does not show its change: %s", text)
		}

		index := m.Snapshot().Index()
		stale := uint64(1)
		for what, err := range map[string]error{
			"unknown version": second(m.Jobs.RevertJob(ctx, "web", api.RevertRequest{To: "9"}, ada)),
			"unknown job":     second(m.Jobs.ScaleJob(ctx, "nobody", api.ScaleRequest{Count: 1}, ada)),
			"unknown tag":     second(m.Jobs.TagVersion(ctx, "web", api.TagRequest{Tag: "x", Remove: true}, ada)),
		} {
			if api.CodeOf(err) != api.CodeNotFound {
				t.Errorf("%s: got error %v", what, err)
			}
		}
		// None is stable.
		cubetest.WantCode(t, second(m.Jobs.RevertJob(ctx, "web", api.RevertRequest{}, ada)), api.CodeNotFound)
		cubetest.WantCode(t, second(m.Jobs.TagVersion(ctx, "web", api.TagRequest{Tag: "x"}, ada)), api.CodeInvalid)
		cubetest.WantCode(t, second(m.Jobs.ScaleJob(ctx, "web", api.ScaleRequest{Count: 1, CheckIndex: &stale}, ada)),
			api.CodeConflict)
		m.Until("evaluated", func(s *fsm.Snapshot) bool { return s.Index() > index })
		if j := m.Snapshot().Job("web"); j.Version != 3 || j.Tasks[0].Count != 4 {
			t.Errorf("a rejected request changed the job: %+v", j)
		}
	})
}

func second[T any](_ T, err error) error { return err }
