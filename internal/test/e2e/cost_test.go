//go:build integration

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/cost"
	"cube/internal/test/hello/helloimage"
	"cube/internal/test/waittest"
)

// TestCost checks the counts in internal/test/cost that need a real node: requests to Docker, programs and disk syncs.
func TestCost(t *testing.T) {
	t.Parallel()
	n := startTracedNode(t)
	// The leader would compare the copies of an image without a digest, more often on a slow host.
	archive := filepath.Join(t.TempDir(), "image.tar")
	n.host.sh(t, "docker save -o %s %s", archive, helloimage.Tag)
	n.servers[0].host.sh(t, "%s image push -name web:1 - <%s", binary, archive)
	n.does("run", write(t, "web.hcl", plainJob)) // The first container also needs the image and the network.
	<-time.After(lateWork)

	// Running containers cost a little too. In the middle, the idle node has their average number.
	const containers = 10
	var idle cost.Counts
	var idleTime time.Duration
	all, allTime := n.measure(func() {
		n.startContainers(containers / 2)
		idle, idleTime = n.measure(func() { <-time.After(time.Minute) })
		n.startContainers(containers / 2)
	})

	// A slow host stretches the intervals. What an idle agent allocates depends on the size of the files in /proc.
	cost.Check(t, "one idle node with Docker, each minute",
		idle.Per(idleTime.Minutes()).Without("heap: allocations", "heap: bytes"), cost.Tolerance{Share: 0.4, Slack: 3})
	// On a slow disk, more changes share a sync. The test in cubetest has the exact number of commits.
	coarse := map[string]float64{"disk syncs: state.db": 0.6, "heap: allocations": 0.35, "heap: bytes": 0.35}
	started := all.Minus(idle.Per(idleTime.Seconds() / allTime.Seconds())).Per(containers)
	cost.Check(t, "one started container, on its node", started, cost.Tolerance{Slack: 0.75, Shares: coarse})
}

// tracedNode is a client whose agent and helper processes run under strace. Its server is on another machine.
type tracedNode struct {
	*fleet
	host  *machine
	trace string // path of strace's output
	added int    // containers
}

func startTracedNode(t *testing.T) *tracedNode {
	router := newRouter(t)
	server := &process{name: "s1", host: router.attach(t, "s1", 1), dir: t.TempDir(), log: &lockedBuffer{},
		args: []string{"-server"}}
	server.start(t)
	n := &tracedNode{fleet: &fleet{t: t, servers: []*process{server}}, trace: filepath.Join(t.TempDir(), "trace")}
	n.host = router.attach(t, "n1", 2).withDocker(t)
	n.learnID()
	invitation := write(t, "invitation", server.host.sh(t, "%s node invite -t '{{.Invitation}}'", binary))
	log := n.host.daemon(t, "strace", "--follow-forks", "--seccomp-bpf", "--decode-fds=path", "--string-limit=200",
		"--trace=execve,write,fsync,fdatasync,syncfs", "--signal=none", "--output", n.trace,
		"--env=GODEBUG=memprofilerate=0", // Then the heap profile only has the totals, and costs little.
		binary, "agent", "-client", "-join", server.host.ip, "-invite-file", invitation, "-data-dir", t.TempDir(),
		"-config", write(t, "agent.hcl", "debug = true"))
	waittest.Eventually(t, "the node is ready", generous, func() error {
		if err := n.nodesReady(1); err != nil {
			return fmt.Errorf("%w\n%s", err, log)
		}
		return nil
	})
	return n
}

const plainJob = `task "web" {
	image = "cube.internal/web:1"
	port "http" { to = 8080 }
	resources {
		cpu    = 0.01
		memory = "32MiB"
	}
}`

// lateWork covers what a node puts off, such as the first look at a container's resource usage.
const lateWork = 12 * time.Second

// startContainers starts one at a time. Otherwise, the host's speed would decide which work they share.
func (n *tracedNode) startContainers(count int) {
	for range count {
		apart := time.After(3 * time.Second)
		n.added++
		n.scaleTo(1 + n.added)
		<-apart
	}
	<-time.After(lateWork)
}

func (n *tracedNode) scaleTo(count int) {
	n.does("task", "scale", "-detach", "web", fmt.Sprint(count))
	ctx, client := n.t.Context(), n.api(0)
	waittest.Eventually(n.t, "all instances are healthy", generous, func() error {
		all, _, err := client.JobAllocations(ctx, "web", api.Query{})
		healthy := slices.DeleteFunc(all, func(a *api.Allocation) bool { return a.Health != api.HealthHealthy })
		if len(healthy) != count {
			return fmt.Errorf("%d of %d are: %v", len(healthy), count, err)
		}
		return nil
	})
}

// measure returns what the node does during work, and how long that takes.
func (n *tracedNode) measure(work func()) (cost.Counts, time.Duration) {
	before, began := n.total(), time.Now()
	work()
	return n.total().Minus(before), time.Since(began)
}

var (
	tracedRequest = regexp.MustCompile(`write\(.*?, "([A-Z]+ )(?:/v1\.\d+(/[^ ?"]*)|(/_ping))`)
	tracedProgram = regexp.MustCompile(`execve\("([^"]*)"`)
	tracedSync    = regexp.MustCompile(`(?:fsync|fdatasync|syncfs)\(\d+<([^>]*)>`)
	dockerObject  = regexp.MustCompile(`^(/\w+)/.+(/\w+)$`)
	randomPart    = regexp.MustCompile(`[0-9a-f]{8,}|\d{3,}`)
)

// total counts the agent's allocations and all system calls so far.
func (n *tracedNode) total() cost.Counts {
	var bytes, allocations float64
	heap := n.host.sh(n.t, `curl -sS --unix-socket /run/cube/127.0.0.1:5555.sock localhost/debug/pprof/heap?debug=1 |
		grep -E '^# (TotalAlloc|Mallocs) '`)
	if _, err := fmt.Sscanf(heap, "# TotalAlloc = %f\n# Mallocs = %f", &bytes, &allocations); err != nil {
		n.t.Fatalf("read %q: %v", heap, err)
	}
	trace, err := os.ReadFile(n.trace)
	if err != nil {
		n.t.Fatal(err)
	}
	counts := cost.Counts{"heap: allocations": allocations, "heap: bytes": bytes}
	add := func(kind string) { counts[randomPart.ReplaceAllString(kind, "*")]++ }
	for line := range strings.Lines(string(trace)) {
		if m := tracedRequest.FindStringSubmatch(line); m != nil {
			add("Docker: " + m[1] + dockerObject.ReplaceAllString(m[2]+m[3], "$1/*$2"))
		} else if m := tracedProgram.FindStringSubmatch(line); m != nil {
			add("programs: " + filepath.Base(m[1]))
		} else if m := tracedSync.FindStringSubmatch(line); m != nil {
			add("disk syncs: " + filepath.Base(m[1]))
		}
	}
	return counts
}
