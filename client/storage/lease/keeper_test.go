package lease

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"cube/api"
	"cube/internal/protocol/identity"
	"cube/internal/protocol/lease"
)

// machine has one writer of the volume "data", and a clock that only the test moves.
type machine struct {
	*Keeper
	t      *testing.T
	uptime time.Duration
	writer string
}

func (m *machine) Exist(string) bool    { return true }
func (m *machine) Freeze(string)        { m.writer = "frozen" }
func (m *machine) Thaw(string)          { m.writer = "running" }
func (m *machine) Kill(string)          { m.writer = "killed" }
func (m *machine) KillContainer(string) { m.writer = "killed" }

func newMachine(t *testing.T) *machine {
	credentials, err := identity.New(api.RoleClient, "n1")
	if err != nil {
		t.Fatal(err)
	}
	m := &machine{t: t, uptime: time.Hour, writer: "running"}
	m.Keeper = NewKeeper(KeeperConfig{Dir: t.TempDir(), Credentials: credentials, Writers: m,
		Uptime: func() time.Duration { return m.uptime }}, Status{})
	return m
}

// hear takes an answer to a renewal that was sent the given time ago.
func (m *machine) hear(server string, ago time.Duration, index uint64, verdict lease.Verdict, voters ...string) {
	if voters == nil {
		voters = []string{"a", "b", "c"}
	}
	g := lease.Grant{Index: index, Voters: voters}
	if verdict != "" {
		g.Volumes = map[string]lease.Verdict{"data": verdict}
	}
	m.note(server, m.uptime-ago, g)
}

func (m *machine) after(d time.Duration, want, when string) {
	m.t.Helper()
	m.uptime += d
	m.enforce()
	if m.writer != want {
		m.t.Fatalf("%s, the writer is %s, want %s", when, m.writer, want)
	}
}

func TestLeaseNeedsAMajorityAndCountsFromTheSending(t *testing.T) {
	m := newMachine(t)
	m.hear("a", 0, 1, lease.Offered)
	m.after(time.Minute, "running", "before the lease was ever valid")
	m.hear("a", 0, 2, lease.Granted)
	m.hear("b", 5*time.Second, 2, lease.Granted)
	m.after(14*time.Second, "running", "19 seconds after the slower renewal")
	m.after(time.Second, "frozen", "20 seconds after it")
	m.hear("a", 0, 2, lease.Granted)
	m.hear("removed", 0, 2, lease.Granted)
	m.after(0, "frozen", "with one voter")
	m.hear("c", 0, 2, lease.Granted)
	m.after(0, "running", "with two")
	m.hear("a", 0, 3, lease.Granted, "a", "b", "c", "d")
	m.after(0, "frozen", "with two of four")
}

func TestOnlyTheLatestStateEndsALease(t *testing.T) {
	m := newMachine(t)
	m.hear("a", 0, 5, lease.Fenced)
	m.hear("b", 0, 4, "")
	m.after(0, "frozen", "after an older state without the lease")
	m.hear("a", 0, 6, "")
	m.after(0, "running", "after a newer one")
	m.hear("a", 0, 7, lease.Replaced)
	m.hear("b", 0, 4, lease.Granted)
	m.hear("c", 0, 4, lease.Granted)
	m.after(0, "killed", "once its volume has another home")
	if s := m.Exchange(News{}); len(s.Frozen) != 1 || len(s.Waiting) > 0 {
		t.Errorf("want the volume frozen, but not waiting for a lease, got %+v", s)
	}
}

func TestNextKeeperTakesOver(t *testing.T) {
	m := newMachine(t)
	m.hear("a", 0, 1, lease.Granted)
	m.hear("b", 0, 1, lease.Granted)
	if promised := m.renewal().Enforced; promised != nil {
		t.Fatalf("it promises %q before that is on the disk", promised)
	}
	saved := `{"Member": "` + m.member() + `", "Voters": ["a", "b", "c"], "Enforced": ["data"]}`
	if err := os.WriteFile(filepath.Join(m.cfg.Dir, stateFile), []byte(saved), 0o600); err != nil {
		t.Fatal(err)
	}
	m.Keeper = NewKeeper(m.cfg, m.Exchange(News{}))
	m.after(19*time.Second, "running", "after an upgrade")
	m.Keeper = NewKeeper(m.cfg, Status{})
	m.after(0, "frozen", "after a boot")
}

func TestContainerWithALimitNeedsAnAgentOrAMajority(t *testing.T) {
	m := newMachine(t)
	m.Exchange(News{Limits: map[string]time.Duration{"one": time.Minute}})
	m.after(59*time.Second, "running", "before its limit")
	m.Exchange(News{Connected: true})
	m.after(59*time.Second, "running", "after the agent has had a leader")
	m.hear("a", 0, 1, "")
	m.hear("b", 0, 1, "")
	m.after(59*time.Second, "running", "after a majority has answered")
	m.hear("a", 0, 1, "")
	m.note("b", m.uptime, lease.Grant{Index: 2, Voters: m.latest.Voters, Down: true})
	m.after(time.Second, "killed", "once the node is down for all but one server")
	if silent := NewKeeper(m.cfg, m.Exchange(News{})).Exchange(News{}).Silent; silent != time.Minute {
		t.Errorf("the next keeper has been silent for %s, want 1m", silent)
	}
}
