//go:build integration && long

package e2e

import (
	"encoding/json"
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
	"cube/internal/waittest"
)

// buildWith builds Cube with changes to package fsm. edits maps regular expressions to their replacements.
func buildWith(t *testing.T, exe string, edits map[string]string) {
	t.Helper()
	files, _ := filepath.Glob("../../fsm/*.*") // the pattern is valid
	overlay := map[string]string{}
	applied := 0
	for _, file := range files {
		original, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		text := string(original)
		for pattern, replacement := range edits {
			if re := regexp.MustCompile(pattern); re.MatchString(text) {
				text = re.ReplaceAllString(text, replacement)
				overlay[file] = write(t, filepath.Base(file), text)
				applied++
			}
		}
	}
	if applied != len(edits) {
		t.Fatalf("each of these edits must match one file in fsm, but there are %d matches: %q", applied, edits)
	}
	config, err := json.Marshal(map[string]any{"Replace": overlay})
	if err != nil {
		t.Fatal(err)
	}
	build := exec.Command("go", "build", "-ldflags", "-s -w", "-o", exe,
		"-overlay", write(t, "overlay.json", string(config)), "cube")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build cube: %v\n%s", err, out)
	}
}

// withNewBehavior returns the edits that change the FSM's behavior from the given version on: an exclamation mark is
// appended to the reason for a node's eligibility.
func withNewBehavior(version uint16) map[string]string {
	return map[string]string{
		`func \(s \*state\) dispatch\(c \*Command\) Result \{`: fmt.Sprintf(
			`$0 if b, ok := c.Body.(*SetEligibility); ok && s.fsmVersion >= %d { b.Reason += "!" }`, version),
		`fsm\.state\.dispatch \w+`: "fsm.state.dispatch changed", // in version.sum
	}
}

// buildNextVersion builds Cube with the next FSM version, which also has new formats.
func buildNextVersion(t *testing.T, exe string) {
	current := strings.Fields(strings.NewReplacer(".", " ", "-", " ").Replace(fsm.StateVersion(fsm.LatestVersion)))
	edits := withNewBehavior(fsm.LatestVersion + 1)
	edits[`const LatestVersion uint16 = \d+`] = "$0 + 1"
	edits[`entryFormat += \d+`] = "$0 + 1"
	edits[`snapshotFormat += \d+`] = "$0 + 1"
	edits[`if f, ok := frozen\[`] = fmt.Sprintf("frozen[%s] = formats{%s, %s, %q}; $0", current[0], current[1],
		current[2], current[3])
	buildWith(t, exe, edits)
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
		buildWith(t, changedInPlace, withNewBehavior(0))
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

	t.Log("A voter whose FSM changed without a version bump is refused, and can go back")
	u.restart(s3, changedInPlace)
	u.agentLogs(s3, "Run the same build of Cube on both")
	u.replicates(2, "")
	u.comesToSay(generous, "s3 is incompatible", "server", "members")
	if health, err := u.api(2).Health(t.Context()); err == nil {
		t.Errorf("the refused server follows a leader: %+v", health)
	}
	u.restart(s3, binary)
	u.replicates(3, "")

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
	late.start(t)
	u.servers = append(u.servers, late)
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
	s1.args = []string{"-server", "-client"}
	if err := os.RemoveAll(filepath.Join(s1.dir, "server")); err != nil {
		t.Fatal(err)
	}
	u.startWith(s1, binary)
	u.leader()
	restore := []string{"operator", "backup", "restore", "-yes", "-recovery-key", write(t, "key", key.Key)}
	bothVersions := regexp.MustCompile(`unsupported (format|FSM version) \d+ \(.*supports up to \d+\)`)
	if out := u.says(1, "", append(restore, newSnapshot)...); !bothVersions.MatchString(out) {
		t.Errorf("the error doesn't name both versions: %s", out)
	}
	u.does(append(restore, snapshot)...)
	u.replicates(1, "")
	u.awaitNodes(1)
}
