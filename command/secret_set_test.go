package command

import (
	"context"
	"strings"
	"testing"
	"time"

	"cube/api"
)

// secretRecorder is a cluster that records the last secret that was set.
type secretRecorder struct {
	api.Cluster
	stored string
}

func (r *secretRecorder) SetSecret(_ context.Context, name string, value []byte,
	_ api.WriteMeta) (*api.SecretChange, error) {
	r.stored = name + "=" + string(value)
	return &api.SecretChange{Name: name, Version: 1, Changed: true, Skipped: []string{"web"}}, nil
}

func TestSecretSetInput(t *testing.T) {
	for _, c := range []struct{ args, stdin, stored, says string }{
		{"shop:tls.key", "\x00a\nb\n", "shop:tls.key=\x00a\nb\n", `Stored secret "shop:tls.key" version 1`},
		{"-namespace shop DB_URL", "hunter2\n", "shop:DB_URL=hunter2\n", "ends with a newline"},
		{"-namespace blog shop:db", "x", "", "-namespace is set to blog"},
		{"db", "x", "db=x", `job "web" keeps the old value`},
		{"db hunter2", "x", "", "cannot be passed on the command line"},
		{"shop:db=hunter2", "x", "", "cannot be passed on the command line"},
		{"../db", "x", "", "invalid secret name"},
		{"db", "", "", "secret value must not be empty"},
		{"db", strings.Repeat("x", api.MaxSecretSize+1), "", "must not exceed 64 KiB"},
	} {
		var out strings.Builder
		cluster, m := &secretRecorder{}, newMeta(strings.NewReader(c.stdin), &out, &out)
		m.Getenv = func(string) string { return "" }
		m.Connect = func(string) (api.Cluster, error) { return cluster, nil }
		code := newSecretSet(m).Run(strings.Fields(c.args))
		if cluster.stored != c.stored || (code == exitOK) != (c.stored != "") ||
			!strings.Contains(out.String(), c.says) || strings.Contains(out.String(), "hunter2") {
			t.Errorf("%s: stored %q, exit code %d, output:\n%s", c.args, cluster.stored, code, &out)
		}
	}
}

func TestAdviceOnFailingSecret(t *testing.T) {
	withSample(t, func(t *testing.T, c *sample, p *terminal) {
		m := newRunMonitor(&session{Meta: p.meta}, c, &runFlags{secret: "shop:db"})
		m.add(api.RegisteredJob{Name: "web", Version: 2}, false)
		a := &api.Allocation{Task: "web", JobVersion: 2}
		d := &api.DeploymentView{Version: 2, Status: api.DeploymentRunning, Deadline: time.Now().Add(10 * time.Minute)}
		job := webJob(1)
		job.Version = 2
		job.Name, job.Tasks[0].Secrets = "shop:web", api.SecretVersions{"db": 2}
		m.jobs["web"].status = &api.JobStatus{Job: job, Allocations: []*api.Allocation{a}, Deployment: d}
		for a.Restarts = range 3 {
			m.onUpdate(t.Context(), "web")
			if strings.Count(p.stdout.String(), "cube secret revert shop:db") != min(a.Restarts, 1) {
				t.Errorf("after %d restarts:\n%s", a.Restarts, &p.stdout)
			}
		}
		p.shows("will fail within 10m")
	})
}

func TestOtherRestartsAreNotBlamedOnSecret(t *testing.T) {
	withSample(t, func(t *testing.T, c *sample, p *terminal) {
		m := newRunMonitor(&session{Meta: p.meta}, c, &runFlags{secret: "db"})
		m.add(api.RegisteredJob{Name: "web", Version: 2}, false)
		job := webJob(1)
		job.Version = 2
		job.Tasks[0].Secrets = api.SecretVersions{"db": 2}
		job.Tasks = append(job.Tasks, api.DefaultTask("cache"))
		reloaded := &api.Allocation{ID: "w", Task: "web", JobVersion: 2, Restarts: 3, CreateIndex: 5}
		cache := &api.Allocation{ID: "c", Task: "cache", JobVersion: 2, CreateIndex: 5}
		m.jobs["web"].observe(&api.JobStatus{Job: job, Allocations: []*api.Allocation{cache, reloaded},
			Deployment: &api.DeploymentView{Version: 2, Status: api.DeploymentRunning, CreateIndex: 9}},
			nil)
		cache.Restarts++
		m.onUpdate(t.Context(), "web")
		if p.stdout.String() != "" {
			t.Errorf("false alarm:\n%s", &p.stdout)
		}
		reloaded.Restarts++
		m.onUpdate(t.Context(), "web")
		p.shows("is failing with the new value")
	})
}
