//go:build integration

package e2e

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"cube/api"
	"cube/api/rest"
	"cube/internal/test/hello/helloimage"
	"cube/internal/test/tier"
	"cube/internal/test/waittest"
)

// buildScheduler builds a copy of website/examples/scheduler, and returns the path of its task file.
func buildScheduler(t *testing.T) string {
	dir := t.TempDir()
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.CopyFS(dir, os.DirFS(root+"/website/examples/scheduler")); err != nil {
		t.Fatal(err)
	}
	// Cube's requirements stand in for 'go mod tidy', which needs the network.
	build := exec.Command("sh", "-ec", `sed -n '/^require/,$p' "$0/go.mod" >>go.mod; cp "$0/go.sum" .
		go mod edit -replace "cube=$0"; CGO_ENABLED=0 go build -trimpath -ldflags '-s -w'`, root)
	build.Dir = dir
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return filepath.Join(dir, "scheduler.hcl")
}

// awaitRuns waits until at least n runs of a job have the status, and returns all of its runs.
func (f *fleet) awaitRuns(job string, n int, status string) (runs []api.Run) {
	f.t.Helper()
	waittest.Eventually(f.t, fmt.Sprintf("%d runs of %s are %s", n, job, status), 3*generous, func() (err error) {
		runs, _, err = f.up().JobRuns(f.t.Context(), job, api.Query{})
		if len(slices.DeleteFunc(slices.Clone(runs), func(r api.Run) bool { return r.Status != status })) < n {
			return errors.Join(err, fmt.Errorf("%+v", runs))
		}
		return nil
	})
	return runs
}

// TestOwnScheduler runs the example as a task, and kills it and the leader halfway.
func TestOwnScheduler(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	pieces := tier.Size(30, 100)
	file, f := buildScheduler(t), newFleet(t)
	f.does("run", "-detach", "-namespace", "lab", "-var", fmt.Sprint("pieces=", pieces), file)
	f.awaitRuns("lab:piece", pieces/3, api.JobComplete)
	docker(t, "kill", strings.TrimSpace(docker(t, "ps", "-q", "--filter", "label=cube.task=scheduler")))
	f.leader().end(t, syscall.SIGKILL)

	f.awaitRuns("lab:piece", pieces, api.JobComplete)
	f.comesToSay(generous, fmt.Sprint(pieces, " pieces are complete, and 0 have failed"), "task", "logs", "lab:scheduler")
	choices, seen := f.does("task", "logs", "-grep", "goes to", "lab:scheduler"), map[int]bool{}
	for _, run := range f.awaitRuns("lab:piece", pieces, api.JobComplete) {
		piece, _ := strconv.Atoi(run.Meta["piece"])
		if seen[piece] || !strings.Contains(choices, fmt.Sprintln("piece", piece, "goes to", run.Node)) {
			t.Errorf("launched before: %t, %+v. The scheduler has said:\n%s", seen[piece], run, choices)
		}
		seen[piece] = true
		if piece == 20 {
			f.says(0, "20 squared is 400", "task", "logs", run.Name)
			f.says(0, "256", "task", "status", "-t", "{{(index .Allocations 0).Resources.Memory}}", run.Name)
		}
	}
}

// TestJobArray asks Docker how many instances have run at once.
func TestJobArray(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	count, f := tier.Size(12, 50), newAlone(t, "127.0.0.1")
	events := exec.CommandContext(t.Context(), "docker", "events", "--since", "1", "--filter", "label=cube.task=array",
		"--filter", "event=start", "--filter", "event=die", "--format", "{{.Action}}")
	var actions lockedBuffer
	events.Stdout = &actions
	if err := events.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = events.Wait() })
	out := f.says(0, "is complete", "run", write(t, "array.hcl", fmt.Sprintf(`task "array" {
		type     = "batch"
		count    = %d
		parallel = 3
		image    = %q
		args     = ["-listen", "none", "-exit-after", "1s", "-show", "index=${CUBE_ALLOC_INDEX};"]
	}`, count, helloimage.Tag)))
	out += f.says(0, fmt.Sprintf("%d of %[1]d complete", count), "task", "status", "array")
	out += f.does("task", "timeline", "array")
	if strings.Contains(out, "not placed") {
		t.Errorf("waiting looks like a problem:\n%s", out)
	}
	for i := range count {
		f.comesToSay(generous, fmt.Sprintf("index=%d;", i), "task", "logs", "-grep", "index=", "array")
	}
	running, most := 0, 0
	for action := range strings.FieldsSeq(actions.String()) {
		running += map[string]int{"start": 1, "die": -1}[action]
		most = max(most, running)
	}
	if starts := strings.Count(actions.String(), "start"); most > 3 || starts != count {
		t.Errorf("%d containers have started, and %d have run at once", starts, most)
	}
}

// frameworks share three machines with public addresses.
type frameworks struct{ *rented }

func TestFrameworksShareACluster(t *testing.T) {
	t.Parallel()
	file, f := buildScheduler(t), frameworks{newRented(t)}
	f.sameOffer()
	f.does("namespace", "set", "lab", "-instances", "3", "-memory", "1GiB")
	f.servers[0].host.sh(t, "cd %s; %s run -detach -namespace lab scheduler.hcl", filepath.Dir(file), binary)
	f.awaitRuns("lab:piece", 3, api.JobComplete)
	boss := f.of("lab:scheduler")[0]
	token := f.freeze(boss)
	f.greed(token)
	f.says(0, "is complete", "task", "dispatch", "-meta", "for=0s", "a:work")

	f.withToken(token, 1, "only the role ci in namespace lab", "task dispatch -meta for=0s a:work")
	f.withToken(token, 1, `no node matches "n9"`, "task dispatch -meta for=0s -node n9 lab:work")
	f.withToken(token, 1, "above the whole quota", "task dispatch -meta for=0s -memory 2GiB lab:work")
	f.does("task", "stop", "lab:scheduler")
	f.withToken(token, 1, "has ended with its instance", "task runs lab:work")
}

func (f frameworks) registerWork(namespace string) {
	f.does("run", "-namespace", namespace, write(f.t, "work.hcl", fmt.Sprintf(`task "work" {
		type  = "batch"
		image = %q
		args  = ["-listen", "none", "-exit-after", "${CUBE_META_for}"]
		parameterized { meta_required = ["for"] }
	}`, helloimage.Tag)))
}

// sameOffer lets two namespaces take all of the same node.
func (f frameworks) sameOffer() {
	var requests []api.DispatchRequest
	namespaces := []string{"a", "b"}
	for _, namespace := range namespaces {
		f.registerWork(namespace)
		offers, _, err := f.up().JobOffers(f.t.Context(), namespace+":work", api.Query{})
		if err != nil || len(offers.Nodes) != 3 {
			f.t.Fatalf("%+v, %v", offers, err)
		}
		requests = append(requests, api.DispatchRequest{Meta: map[string]string{"for": "1h"}, Wait: time.Second,
			Node: offers.Nodes[0].Node, Resources: api.RunSize{Memory: offers.Nodes[0].Free.Memory}})
	}
	var last *api.Registered
	for i, namespace := range namespaces {
		var err error
		last, err = f.up().DispatchJob(f.t.Context(), namespace+":work", requests[i], api.WriteMeta{})
		if err != nil {
			f.t.Fatal(err)
		}
	}
	winner, loser := f.awaitRuns("a:work", 1, api.JobRunning)[0], f.awaitRuns("b:work", 1, api.JobFailed)[0]
	if winner.Node != requests[0].Node || !loser.NotPlaced || !strings.Contains(loser.Message, "not enough memory") {
		f.t.Errorf("the winner is %+v, and the loser %+v", winner, loser)
	}
	if err := f.up().Wait(f.t.Context(), last.Jobs...); !errors.Is(err, rest.ErrFailed) {
		f.t.Errorf("waiting for the loser: %v", err)
	}
	f.does("task", "stop", winner.Name)
}

// freeze suspends a task, and returns its token.
func (f frameworks) freeze(a *api.Allocation) (token string) {
	node := f.clients[slices.IndexFunc(f.clients, func(p *process) bool { return p.name == a.NodeName })]
	return strings.TrimSpace(node.host.sh(f.t, `id=$(docker ps -q --filter label=cube.alloc=%s)
		pid=$(docker inspect -f '{{.State.Pid}}' $id); pkill -STOP -P $pid; cat /proc/$pid/root%s`, a.ID, api.TokenFile))
}

func (f frameworks) withToken(token string, code int, want, args string) {
	f.t.Helper()
	out := f.router.sh(f.t, "code=0; CUBE_ADDR=%s CUBE_TOKEN=%s %s %s 2>&1 || code=$?; echo $code", f.servers[0].bind,
		token, binary, args)
	line, rest, _ := strings.Cut(strings.TrimSpace(out), "\n")
	if !strings.Contains(line, want) || rest != fmt.Sprint(code) {
		f.t.Errorf("cube %s: want one line with %q, and exit code %d:\n%s", args, want, code, out)
	}
}

// greed ignores the offers. The frozen scheduler leaves two instances of the quota.
func (f frameworks) greed(token string) {
	f.registerWork("lab")
	for range 10 {
		f.withToken(token, 0, "work-", "task dispatch -detach -meta for=1h lab:work")
	}
	f.awaitRuns("lab:work", 2, api.JobRunning)
	waittest.Eventually(f.t, "the other runs wait for quota", generous, func() error {
		if out := f.does("task", "runs", "lab:work"); strings.Count(out, "not enough quota") != 8 {
			return errors.New(out)
		}
		return nil
	})
	offers, _, err := f.up().JobOffers(f.t.Context(), "lab:work", api.Query{})
	if err != nil || *offers.Quota.Instances != 0 || offers.Take(0, offers.Size) {
		f.t.Errorf("at the quota, the offers are %+v, %v", offers, err)
	}
}
