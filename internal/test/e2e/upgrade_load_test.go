//go:build integration && long

package e2e

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"cube/api"
	"cube/api/rest"
	"cube/internal/lib/signal"
	"cube/internal/test/hello/helloimage"
	"cube/internal/test/tier"
	"cube/internal/test/waittest"
)

// slowestWriteGoal applies to an idle machine. With -full, the test fails if it misses the goal.
// Otherwise, it allows ten times as long.
const slowestWriteGoal = 2 * time.Second

// upgradeUnderLoad upgrades three servers and a client while they run instances and accept writes. If serversFirst is
// set, the leader is the first agent to be upgraded. Otherwise, the client is first and the leader is last.
func upgradeUnderLoad(t *testing.T, next string, serversFirst bool) {
	u := newUpgrade(t)
	u.awaitNodes(1)
	node := u.join("n1", "127.0.103.5")
	u.learnID()
	u.does("task", "run", write(t, "web.hcl",
		strings.Replace(fmt.Sprintf(spreadTask, helloimage.Tag), "count = 6", "count = 2", 1)))
	containers := u.agree("web", 2, 100*time.Second)
	if len(nodesOf(containers)) != 2 {
		t.Fatalf("one instance should run on a server and one on the client: %v", containers)
	}

	w := u.startWriter()
	leader := u.leader()
	if serversFirst {
		u.says(0, "can restart now", "server", "restart-lock", "-address", leader.bind)
		u.restartWithLock(next, u.servers...)
		u.restartWithLock(next, node)
	} else {
		u.restartWithLock(next, node)
		followers := slices.DeleteFunc(slices.Clone(u.servers), func(p *process) bool { return p == leader })
		u.restartWithLock(next, followers...)
		u.restartWithLock(next, leader)
	}
	u.replicates(3, "!")
	u.awaitNodes(2)
	w.stop()

	t.Logf("%d writes, the slowest took %s (goal: %s)", len(w.acknowledged), w.slowest.Round(time.Millisecond),
		slowestWriteGoal)
	if len(w.acknowledged) == 0 || w.slowest >= tier.Size(10*slowestWriteGoal, slowestWriteGoal) {
		t.Errorf("writes stalled, most recently with: %v", w.lastErr)
	}
	for i, p := range u.servers {
		waittest.Eventually(u.t, p.name+" has every write", 50*time.Second, func() error { return u.hasSecrets(i, w.acknowledged) })
	}
	u.agree("web", 2, 100*time.Second)
	u.unchanged("after the upgrade", containers)
}

// restartWithLock does what the packages do if they are upgraded on several machines at the same moment: the new binary
// acquires the restart lock through the old agent, and then replaces it.
func (u *upgrade) restartWithLock(exe string, agents ...*process) {
	u.t.Helper()
	type attempt struct {
		agent *process
		at    time.Time
		out   []byte
		err   error
	}
	attempts := make(chan attempt, len(agents))
	for _, p := range agents {
		ask := exec.CommandContext(u.t.Context(), exe, "server", "restart-lock", "-wait", "90s", "-address", p.bind)
		go func() {
			out, err := ask.CombinedOutput()
			attempts <- attempt{p, time.Now(), out, err}
		}()
	}
	var previousStopped time.Time
	for range agents {
		a := <-attempts
		u.t.Logf("%s: %s", a.agent.name, a.out)
		if a.err != nil {
			u.t.Fatalf("%s did not acquire the lock: %v", a.agent.name, a.err)
		}
		if a.at.Before(previousStopped) {
			u.t.Errorf("%s acquired the lock before the previous server had restarted", a.agent.name)
		}
		u.stop(a.agent)
		previousStopped = time.Now()
		u.startWith(a.agent, exe)
	}
}

// writer creates one secret after another. Read its fields only after stop has returned.
type writer struct {
	stop         func()
	acknowledged []string
	slowest      time.Duration // including retries
	lastErr      error
}

// startWriter starts a writer that uses all servers in turn, and retries on the next one, as a load balancer would.
func (u *upgrade) startWriter() *writer {
	servers := []*rest.Client{u.api(0), u.api(1), u.api(2)}
	ctx, cancel := context.WithCancel(u.t.Context())
	var running sync.WaitGroup
	w := &writer{stop: func() {
		cancel()
		running.Wait()
	}}
	u.t.Cleanup(w.stop)
	running.Go(func() {
		started := time.Now()
		for try := 0; signal.Pause(ctx, 20*time.Millisecond); try++ {
			name := fmt.Sprint("write-", len(w.acknowledged))
			_, err := servers[try%len(servers)].SetSecret(ctx, name, []byte(name), api.WriteMeta{})
			w.slowest = max(w.slowest, time.Since(started))
			if err == nil {
				w.acknowledged = append(w.acknowledged, name)
				started = time.Now()
			} else if ctx.Err() == nil {
				w.lastErr = err
			}
		}
	})
	return w
}

// hasSecrets checks a server's own copy of the state.
func (u *upgrade) hasSecrets(server int, names []string) error {
	secrets, _, err := u.api(server).ListSecrets(u.t.Context(), api.Query{Stale: true})
	if err != nil {
		return err
	}
	for _, name := range names {
		if !slices.ContainsFunc(secrets, func(s *api.Secret) bool { return s.Name == name }) {
			return fmt.Errorf("%s was acknowledged but is missing", name)
		}
	}
	return nil
}
