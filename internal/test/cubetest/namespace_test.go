package cubetest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/memnet"
)

func TestAttackMalformedJobNames(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		client := New(t, 3, 0).Leader().API()
		for _, name := range []string{"shop:", ":web", "a:b:c", "default:shop:web", "default:default:web", "default:",
			"Shop:web", "shop%3Aweb", "shop/x:web", "ns", "shop:ns", strings.Repeat("a", 64) + ":web"} {
			task := api.DefaultTask("web")
			task.Driver = "fake"
			for _, sub := range []api.Submission{
				{Job: &api.Job{Name: name, Tasks: []*api.Task{task}}},
				{Source: fmt.Sprintf(`task %q { driver = "fake" }`, name), Namespace: "blog"},
				{Source: `task "web" { driver = "fake" }`, Namespace: name + ":"},
			} {
				_, err := client.RegisterJobs(t.Context(), sub, api.WriteMeta{})
				if api.CodeOf(err) != api.CodeInvalid {
					t.Errorf("%q in %+v: %v", name, sub, err)
				}
			}
		}
	})
}

func TestJobsInNamespaces(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 1)
		c.Submit("task \"web\" { driver = \"fake\" }\ntask \"shop:web\" { driver = \"fake\" }")
		for job, want := range map[string]string{"default:web": "web[0]", "shop:web": "shop:web[0]"} {
			if got := c.Runs(job, 1, time.Minute)[0].Name; got != want {
				t.Errorf("job %s runs %s, want %s", job, got, want)
			}
		}

		client, long := c.Leader().API(), strings.Repeat("n", api.MaxNameLength)
		c.Submit(fmt.Sprintf("task %q {\ndriver = \"fake\"\ntype = \"batch\"\nparameterized {}\n}", long+":report"))
		child, err := client.DispatchJob(t.Context(), long+":report", api.DispatchRequest{}, api.WriteMeta{})
		if err != nil || api.NamespaceOf(child.Jobs[0].Name) != long {
			t.Fatalf("dispatched %+v, %v", child, err)
		}
		c.Runs(child.Jobs[0].Name, 1, time.Minute)

		d, _, err := client.Deployment(t.Context(), "shop:web", api.Query{})
		if err != nil {
			t.Fatal(err)
		}
		for id, want := range map[string]api.Code{d.ID: "", "shop:" + d.ID: "", "blog:" + d.ID: api.CodeNotFound} {
			if _, _, err := client.Deployment(t.Context(), id, api.Query{}); api.CodeOf(err) != want {
				t.Errorf("deployment %s: %v", id, err)
			}
		}

		jobs := map[string]bool{}
		err = client.Events(t.Context(), api.EventRequest{Namespace: "shop", Tail: -1}, func(b api.EventBatch) error {
			for _, e := range b.Events {
				jobs[e.Job] = true
			}
			return nil
		})
		if err != nil || jobs["web"] || !jobs["shop:web"] {
			t.Errorf("got events for %v, %v", jobs, err)
		}
	})
}
