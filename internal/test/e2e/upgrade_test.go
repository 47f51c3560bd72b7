//go:build integration && long

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"cube/api"
	"cube/fsm"
	"cube/internal/test/fsmedit"
	"cube/internal/test/waittest"
)

// buildNextVersion builds Cube with the next FSM version.
func buildNextVersion(t *testing.T, exe string) {
	t.Helper()
	build := exec.Command("go", "build", "-ldflags", "-s -w", "-o", exe, "-overlay", fsmedit.NextVersion(t), "cube")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build cube: %v\n%s", err, out)
	}
}

// copyWithOtherHash makes a binary that looks like a development build with other rules. It edits both sources of the
// hash, version.sum and the frozen value, in place, because another compilation takes minutes.
func copyWithOtherHash(t *testing.T, exe string) {
	program, err := os.ReadFile(binary)
	if err != nil {
		t.Fatal(err)
	}
	_, hash, _ := strings.Cut(fsm.StateVersion(fsm.LatestVersion), "-")
	edits := strings.NewReplacer("\nfsm.state.dispatch ", "\nfsm.state.DISPATCH ", hash, strings.Repeat("0", len(hash)))
	if err := os.WriteFile(exe, []byte(edits.Replace(string(program))), 0o755); err != nil {
		t.Fatal(err)
	}
}

// upgrade is a cluster of three servers whose binaries are replaced.
type upgrade struct {
	*fleet
	writes int
}

func (u *upgrade) newServer(n int, args ...string) *process {
	return &process{name: fmt.Sprint("s", n), bind: fmt.Sprint("127.0.103.", n), dir: u.t.TempDir(),
		log: &lockedBuffer{}, args: append(args, "-server", "-join", "127.0.103.1", "-join", "127.0.103.2")}
}

// newUpgrade starts three servers with the current build. The first one also runs a client.
func newUpgrade(t *testing.T) *upgrade {
	u := &upgrade{fleet: &fleet{t: t}}
	u.servers = []*process{u.newServer(1, "-bootstrap-expect", "3", "-client"),
		u.newServer(2, "-bootstrap-expect", "3"), u.newServer(3, "-bootstrap-expect", "3")}
	for _, p := range u.servers {
		p.start(t)
	}
	t.Cleanup(u.close)
	u.replicates(3, "")
	return u
}

// stop stops an agent, which must not have exited by itself.
func (u *upgrade) stop(p *process) {
	u.t.Helper()
	select {
	case <-p.done:
		u.t.Fatalf("%s has exited: %v\n%s", p.name, p.err, tail(p.log.String(), 10))
	default:
	}
	p.end(u.t, syscall.SIGTERM)
}

func (u *upgrade) startWith(p *process, exe string) {
	u.t.Helper()
	p.exe, p.log = exe, &lockedBuffer{}
	p.start(u.t)
}

// restart restarts an agent with another binary, without acquiring the restart lock.
func (u *upgrade) restart(p *process, exe string) {
	u.t.Helper()
	u.stop(p)
	u.startWith(p, exe)
}

// replicates writes to the cluster and waits until the first n servers have applied the write with this suffix.
func (u *upgrade) replicates(n int, suffix string) {
	u.t.Helper()
	u.writes++
	reason := fmt.Sprint("write ", u.writes)
	waittest.Eventually(u.t, fmt.Sprintf("%d servers have %q", n, reason+suffix), generous, func() error {
		for _, r := range []api.EligibilityRequest{{Eligible: true}, {Reason: reason}} {
			if _, err := u.api(0).SetNodeEligibility(u.t.Context(), "s1", r, api.WriteMeta{}); err != nil {
				return err
			}
		}
		return u.hasReason(0, api.Query{}, reason+suffix)
	})
	for i := range n {
		waittest.Eventually(u.t, u.servers[i].name+" has applied it", generous, func() error {
			return u.hasReason(i, api.Query{Stale: true}, reason+suffix)
		})
	}
}

// awaitNodes waits until n nodes are ready. It first undoes the write of replicates, which leaves s1 ineligible.
func (u *upgrade) awaitNodes(n int) {
	u.t.Helper()
	waittest.Eventually(u.t, fmt.Sprint(n, " nodes are ready"), generous, func() error {
		eligible := api.EligibilityRequest{Eligible: true}
		if _, err := u.api(0).SetNodeEligibility(u.t.Context(), "s1", eligible, api.WriteMeta{}); err != nil {
			return err
		}
		return u.nodesReady(n)
	})
}

func (u *upgrade) hasReason(server int, q api.Query, want string) error {
	node, _, err := u.api(server).Node(u.t.Context(), "s1", q)
	if err == nil && node.EligibilityReason != want {
		return fmt.Errorf("the reason is %q", node.EligibilityReason)
	}
	return err
}

// TestRollingUpgrade runs servers of different builds that all have the same version number.
func TestRollingUpgrade(t *testing.T) {
	next, changedInPlace := binary+"-next", binary+"-changed"
	if !isCopy() { // Compile before the parallel tests start. Next to them, it takes many minutes.
		buildNextVersion(t, next)
		copyWithOtherHash(t, changedInPlace)
	}
	if onOwnMachine(t) {
		return
	}
	t.Run("servers first", func(t *testing.T) { upgradeUnderLoad(t, next, true) })
	t.Run("client first", func(t *testing.T) { upgradeUnderLoad(t, next, false) })
	t.Run("incompatible builds", func(t *testing.T) { mixBuilds(t, next, changedInPlace) })
}

func mixBuilds(t *testing.T, next, changedInPlace string) {
	u := newUpgrade(t)
	s1, s2, s3 := u.servers[0], u.servers[1], u.servers[2]
	late := u.newServer(4)

	t.Log("A voter whose FSM changed without a version bump doesn't start, and can go back")
	u.restart(s3, changedInPlace)
	u.agentLogs(s3, "was written by an incompatible development build of Cube")
	<-s3.done
	u.replicates(2, "")
	u.startWith(s3, binary)
	u.replicates(3, "")

	t.Log("A new server with that build is refused. It has no data yet, so it can try other builds later")
	u.startWith(late, changedInPlace)
	u.servers = append(u.servers, late)
	u.agentLogs(late, "Run the same build of Cube on both")
	u.comesToSay(generous, "s4 is incompatible", "server", "members", "-address", u.leader().bind)
	u.stop(late)

	t.Log("A new leader uses the old FSM version and formats while an old server is left")
	for _, p := range []*process{s1, s2} {
		u.restart(p, next)
		u.replicates(3, "")
	}
	s3.end(t, syscall.SIGTERM)
	u.replicates(2, "")
	s3.start(t)
	u.replicates(3, "")
	snapshot := filepath.Join(t.TempDir(), "snapshot")
	u.comesToSay(generous, "", "operator", "backup", "save", snapshot)
	savedReason := fmt.Sprint("write ", u.writes)

	t.Log("Until the last server is upgraded, the others can go back")
	for _, exe := range []string{binary, next} {
		u.restart(s2, exe)
		u.replicates(3, "")
	}

	t.Log("The new FSM version takes effect when the last server is upgraded")
	u.restart(s3, next)
	u.replicates(3, "!")

	t.Log("An old server cannot join until it is upgraded")
	newSnapshot := filepath.Join(t.TempDir(), "new-snapshot")
	u.comesToSay(generous, "", "operator", "backup", "save", newSnapshot)
	u.startWith(late, binary)
	u.agentLogs(late, fmt.Sprintf("must agree on FSM version %d", fsm.LatestVersion+1))
	u.agentLogs(late, "supports "+fsm.StateVersions()+" and")
	u.replicates(3, "!")
	if peers := u.does("operator", "raft", "list-peers"); strings.Contains(peers, late.bind) {
		t.Errorf("the old server was added:\n%s", peers)
	}
	u.restart(late, next)
	u.replicates(4, "!")

	t.Log("A downgraded server doesn't start")
	u.restart(s3, binary)
	u.agentLogs(s3, "was written by a newer version of Cube")

	t.Log("A new server with the old build refuses the new snapshot, and restores the one from before the upgrade")
	key, err := u.api(0).RecoveryKey(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range u.servers {
		p.end(t, syscall.SIGTERM)
	}
	u.startAnew(s1, binary)
	restore := []string{"operator", "backup", "restore", "-yes", "-recovery-key", write(t, "key", key.Key)}
	bothVersions := regexp.MustCompile(`newer version of Cube \(format \d+, .*supports up to \d+\)`)
	if out := u.says(1, "", append(restore, newSnapshot)...); !bothVersions.MatchString(out) {
		t.Errorf("the error doesn't name both versions: %s", out)
	}
	u.does(append(restore, snapshot)...)
	u.replicates(1, "")
	u.awaitNodes(1)

	t.Log("The same steps lead to an incompatible build")
	u.startAnew(s1, changedInPlace)
	u.does(append(restore, snapshot)...)
	waittest.Eventually(t, "the state is restored", generous, func() error {
		return u.hasReason(0, api.Query{}, savedReason)
	})
	u.replicates(1, "")
	u.awaitNodes(1)
}

// startAnew lets a server start a new cluster with another binary. Its client keeps its data.
func (u *upgrade) startAnew(p *process, exe string) {
	u.t.Helper()
	p.end(u.t, syscall.SIGTERM)
	p.args = []string{"-server", "-client"}
	if err := os.RemoveAll(filepath.Join(p.dir, "server")); err != nil {
		u.t.Fatal(err)
	}
	u.startWith(p, exe)
	u.leader()
}
