package cubetest

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"cube/agent/httpapi"
	"cube/api"
	"cube/api/logmerge"
	"cube/api/rest"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

func chatty(count int) string {
	return fmt.Sprintf(`
task "web" {
  driver = "fake"
  count  = %d
  resources {
    cpu    = 0.01
    memory = 8
  }
  config {
    lines = 2
  }
}`, count)
}

// jobLogs opens a job's merged logs. The returned function reads the lines that arrive in the next five seconds.
func (c *Cluster) jobLogs(client *rest.Client, query string) (read func() []httpapi.JobLogLine) {
	c.t.Helper()
	body, err := client.Download(c.t.Context(), "/v1/jobs/web/logs?"+query)
	if err != nil {
		c.t.Fatal(err)
	}
	lines := make(chan httpapi.JobLogLine, 4096)
	go func() {
		defer body.Close()
		for in := json.NewDecoder(body); ; {
			var l httpapi.JobLogLine
			if in.Decode(&l) != nil {
				return
			}
			lines <- l
		}
	}()
	return func() (all []httpapi.JobLogLine) {
		for time.Sleep(5 * time.Second); len(lines) > 0; {
			all = append(all, <-lines)
		}
		return all
	}
}

// summarize returns the lines in a form that is easy to compare.
func summarize(lines []httpapi.JobLogLine) (all []string) {
	for _, l := range lines {
		if l.Error != nil {
			all = append(all, string(l.Error.Code))
		} else {
			all = append(all, l.Instance+" "+l.Text+string(l.Notice))
		}
	}
	return all
}

func TestJobLogs(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 2)
		c.NodesReady(2, 30*time.Second)
		expect := func(what string, lines []httpapi.JobLogLine, want ...string) {
			t.Helper()
			if got := summarize(lines); !slices.Equal(got, want) {
				t.Errorf("%s: got %q, want %q", what, got, want)
			}
		}
		c.Submit(chatty(1))
		c.Runs("web", 1, 10*time.Second)
		grant := api.GrantRequest{Who: fmt.Sprint("unix:", UserUID), Role: api.RoleViewer}
		if _, err := c.Servers[0].API().GrantRole(t.Context(), grant, api.WriteMeta{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(3 * time.Second)
		follow := c.jobLogs(c.Servers[0].UserAPI(), "follow&tail=1&stream=stdout")
		expect("tail", follow(), "web[0] attached", "web[0] out 2")
		c.Submit(chatty(2))
		expect("new instance", follow(), "web[1] attached", "web[1] out 1", "web[1] out 2")
		for _, s := range c.Servers {
			expect("through "+s.Name, c.jobLogs(s.API(), "stream=stderr")(), "web[0] attached", "web[1] attached",
				"web[0] err 1", "web[0] err 2", "web[1] err 1", "web[1] err 2")
		}
		expect("one instance", c.jobLogs(c.Up(), "task=web&instance=1&tail=1")(), "web[1] attached", "web[1] err 2")
		first := c.jobLogs(c.Up(), "instance=0&tail=1")()[1]
		expect("by ID", c.jobLogs(c.Up(), "tail=1&allocation="+first.ID)(), "web[0] attached", "web[0] err 2")
		expect("until", c.jobLogs(c.Up(), "tail=1&until="+first.Time)(), "web[0] attached", "web[1] attached",
			"web[0] err 2")
		for query, code := range map[string]api.Code{"task=db": api.CodeNotFound, "instance=7": api.CodeNotFound,
			"allocation=gone": api.CodeNotFound, "until=noon": api.CodeInvalid,
			"instance=-1": api.CodeInvalid, "instance=x": api.CodeInvalid, "tail=x&instance=0": api.CodeInvalid} {
			if _, err := c.Up().Download(t.Context(), "/v1/jobs/web/logs?"+query); api.CodeOf(err) != code {
				t.Errorf("%s: got %v, want %s", query, err, code)
			}
		}
		if _, err := c.Servers[0].API().RevokeRoles(t.Context(), api.RevokeRequest{Who: grant.Who},
			api.WriteMeta{}); err != nil {
			t.Fatal(err)
		}
		expect("revoked", follow(), string(api.CodeRoleEnded))

		c.Submit(chatty(logmerge.MaxInstances + 1))
		c.Runs("web", logmerge.MaxInstances+1, 5*time.Minute)
		count := map[logmerge.NoticeKind]int{}
		for _, l := range c.jobLogs(c.Up(), "tail=1")() {
			count[l.Notice]++
		}
		if count[logmerge.NoticeLimit] != 1 || count[""] != logmerge.MaxInstances {
			t.Errorf("with too many instances: %v", count)
		}
	})
}
