package agent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/agent/config"
	"cube/agent/server/core/raftnode"
	"cube/api"
	"cube/api/wording"
	"cube/client"
	"cube/client/core/state"
	"cube/client/network/edge"
	"cube/client/network/tunnel"
	"cube/internal/lib/signal"
	"cube/internal/protocol/generation"
	"cube/internal/protocol/identity"
)

const (
	// checkInterval is the pause between two rounds of queries, and between two looks for a person's decision.
	checkInterval = time.Second
	// reportInterval is how often a copy reminds the servers that it waits.
	reportInterval = 10 * time.Second
	// asideSuffix is added to the server's directory when a copy gets a new identity.
	asideSuffix = ".copy"
)

// CopyCheck holds a machine back before its agent starts: while it is unknown whether it has moved or is a copy, and
// for as long as it is a copy. Meanwhile, the machine has no tunnel, no gossip, no Raft and no new instances.
type CopyCheck struct {
	written config.Config
	cfg     config.Config // complete; see reload
	logger  hclog.Logger
	roles   []checkedRole
}

// copyState is how far a CopyCheck has got.
type copyState int

const (
	stateUnconfirmed copyState = iota // the address is new, and the servers must say whether the machine has moved
	stateCopy                         // the machine is a copy, and a person must decide what becomes of it
	stateCleared                      // the agent may start
)

// checkedRole is a server or a client that is a member of a cluster.
type checkedRole struct {
	*generation.Counter
	role        api.Role
	credentials *identity.Credentials
}

// NewCopyCheck returns nil if the agent can start at once, as it does at the address where it last ran. Otherwise, the
// caller must call Run before New. Logs are written to w.
func NewCopyCheck(cfg config.Config, w io.Writer) *CopyCheck {
	c := &CopyCheck{written: cfg}
	if cfg.Dev || cfg.Complete() != nil || prepareDataDir(&cfg) != nil {
		return nil // New reports the error.
	}
	c.reload()
	if c.atOwnAddress() {
		return nil
	}
	c.logger = newLogger(c.cfg, w)
	return c
}

// reload detects the address and reads the files. It leaves errors to New.
func (c *CopyCheck) reload() {
	c.cfg = c.written
	c.roles = nil
	if c.cfg.Complete() != nil {
		return
	}
	if c.cfg.Server.Enabled {
		c.loadRole(api.RoleServer)
	}
	if c.cfg.Client.Enabled && !c.cfg.Client.NewIdentity {
		c.loadRole(api.RoleClient)
	}
}

// atOwnAddress reports whether the machine is where it last ran, and is not known to be a copy.
func (c *CopyCheck) atOwnAddress() bool {
	moved := slices.ContainsFunc(c.roles, func(r checkedRole) bool { return r.Former().IsValid() })
	return !moved && c.original() == nil
}

// recordedState returns the state of a machine that can't start yet, as its files have it.
func (c *CopyCheck) recordedState() copyState {
	if c.original() != nil {
		return stateCopy
	}
	return stateUnconfirmed
}

func (c *CopyCheck) loadRole(role api.Role) {
	if credentials, err := identity.Load(c.dir(role), role); err == nil && credentials.Joined() {
		counter := generation.Open(c.dir(role), generation.KeyOf(credentials.Self()), thisMachine(&c.cfg), c.cfg.NoSync)
		c.roles = append(c.roles, checkedRole{counter, role, credentials})
	}
}

func (c *CopyCheck) dir(role api.Role) string { return filepath.Join(c.cfg.DataDir, string(role)) }

// server returns nil unless the machine is a server of a cluster.
func (c *CopyCheck) server() *checkedRole {
	if len(c.roles) == 0 || c.roles[0].role != api.RoleServer {
		return nil
	}
	return &c.roles[0]
}

// original returns the machine of which this one is known to be a copy, or nil.
func (c *CopyCheck) original() *generation.Record {
	for _, r := range c.roles {
		if original := r.Original(); original != nil {
			return original
		}
	}
	return nil
}

// Run returns nil once the agent may start, or else ctx's error.
func (c *CopyCheck) Run(ctx context.Context) error {
	needsAnswer := c.needsAnswer()
	for _, r := range c.roles {
		lock, err := takeLock(filepath.Join(c.dir(r.role), "lock"))
		if _, unreadable := errors.AsType[*os.PathError](err); unreadable {
			return err
		}
		if err != nil {
			return fmt.Errorf("%s is in use by another Cube %s: stop it, or choose another -data-dir", c.dir(r.role),
				r.role)
		}
		defer lock.Close()
	}
	for state := c.recordedState(); state != stateCleared; {
		next, err := c.step(ctx, state, needsAnswer)
		if err != nil {
			return err
		}
		state = next
	}
	return nil
}

// step does the work of one state, and returns the next. That means nothing if there is an error.
func (c *CopyCheck) step(ctx context.Context, state copyState, needsAnswer bool) (copyState, error) {
	switch {
	case state == stateUnconfirmed:
		return c.investigate(ctx, needsAnswer)
	case c.cfg.Client.NewIdentity: // The person has decided already.
		return stateCleared, c.setServerAside()
	}
	return c.awaitDecision(ctx)
}

// needsAnswer reports whether the machine must wait for a server's answer. It need not if it may be its cluster's only
// server. It then still asks.
func (c *CopyCheck) needsAnswer() bool {
	if c.server() == nil {
		return !c.cfg.Server.Enabled
	}
	others, member, err := raftnode.OtherServers(c.dir(api.RoleServer))
	return err == nil && member && others > 0
}

// investigate asks the servers until they have let the machine move, or have found it to be a copy.
func (c *CopyCheck) investigate(ctx context.Context, needsAnswer bool) (copyState, error) {
	c.logger.Info("the machine has another address than before; asking the servers whether it is a copy",
		"address", c.cfg.MachineAddress())
	c.notifySystemd("Waiting for a server to confirm the new address. See the agent's log")
	q := &copyInquiry{}
	if server := c.server(); server != nil && needsAnswer {
		stop, err := q.answerOthers(ctx, c.cfg, server.credentials)
		if err != nil {
			return stateUnconfirmed, err
		}
		defer stop()
	}
	for _, r := range c.roles {
		defer r.AwaitConfirmation()()
	}
	warned := false
	for {
		found := q.queryServers(ctx, c.cfg, c.roles, false)
		switch {
		case ctx.Err() != nil:
			return stateUnconfirmed, ctx.Err()
		case slices.ContainsFunc(c.roles, checkedRole.TakeOverRequested):
			return stateCleared, c.eachRole((*generation.Counter).TakeOver)
		case found[generation.Copy]:
			return stateCopy, c.eachRole((*generation.Counter).Save)
		case !found[generation.Undecided] && c.confirmed(found, needsAnswer):
			if err := c.eachRole((*generation.Counter).Move); err != nil {
				c.logger.Warn("failed to save the machine's new address", "error", err)
			}
			return stateCleared, nil
		case !found[generation.Undecided] && !warned:
			warned = true
			c.logger.Warn(wording.UnconfirmedMachine(c.onOtherHardware(), c.takeOverFlags()))
		}
		signal.Pause(ctx, checkInterval)
		c.reload()
		if c.atOwnAddress() { // The earlier address has come up late.
			return stateCleared, nil
		}
	}
}

// confirmed reports whether the answers are enough for the machine to move. An answer without a leader is weak, because
// it may come from another copy. It is still enough for a server on its own hardware, because the others may need that
// server to elect a leader.
func (c *CopyCheck) confirmed(found map[generation.Status]bool, needsAnswer bool) bool {
	switch {
	case found[generation.NoObjection]:
		return true
	case c.onOtherHardware():
		return false
	}
	if !needsAnswer {
		return true
	}
	return c.server() != nil && found[generation.Leaderless]
}

func (c *CopyCheck) onOtherHardware() bool {
	return slices.ContainsFunc(c.roles, checkedRole.OnOtherHardware)
}

func (c *CopyCheck) eachRole(do func(*generation.Counter) error) (err error) {
	for _, r := range c.roles {
		err = errors.Join(err, do(r.Counter))
	}
	return err
}

// setServerAside gives the server of a copy a new identity too. A server that is no copy never loses its state.
func (c *CopyCheck) setServerAside() error {
	dir := c.dir(api.RoleServer)
	if err := os.Rename(dir, dir+asideSuffix); err != nil {
		return fmt.Errorf("failed to set the copied server's state aside: %w", err)
	}
	c.logger.Warn("the server is a copy too, and starts as a new one", "old_state", dir+asideSuffix)
	return nil
}

// awaitDecision keeps a copy silent, apart from telling the servers that it exists.
func (c *CopyCheck) awaitDecision(ctx context.Context) (copyState, error) {
	c.notifySystemd("Waiting for a decision: this machine is a copy. See the agent's log")
	c.logger.Error(wording.CopiedMachine(c.original().Address.String(), c.takeOverFlags()))
	if err := c.stopWorkloads(ctx); err != nil {
		c.logger.Warn("failed to stop what the copy has left running", "error", err)
	}
	due := time.Now()
	for !slices.ContainsFunc(c.roles, checkedRole.TakeOverRequested) {
		if !time.Now().Before(due) {
			if c.gotOriginalAddress() {
				c.reload()
				return c.recordedState(), nil
			}
			due = time.Now().Add(reportInterval)
			new(copyInquiry).queryServers(ctx, c.cfg, c.roles, true)
			// The answers may show that the other role is a copy too. If saving that fails, the first role's record
			// still keeps the machine from starting.
			_ = c.eachRole((*generation.Counter).Save)
		}
		if !signal.Pause(ctx, checkInterval) {
			return stateCopy, ctx.Err()
		}
	}
	c.logger.Warn("taking the original's place", "original", c.original().Address)
	return stateCleared, c.eachRole((*generation.Counter).TakeOver)
}

// gotOriginalAddress detects the address again, because an interface can come up long after the agent.
func (c *CopyCheck) gotOriginalAddress() bool {
	now := c.written
	if now.Complete() != nil {
		return false
	}
	return now.MachineAddress() != c.cfg.MachineAddress() && now.MachineAddress() == c.original().Address
}

func (c *CopyCheck) takeOverFlags() string {
	if c.written.DataDir == "" {
		return ""
	}
	return " -data-dir " + c.cfg.DataDir
}

// stopWorkloads stops what keeps running without an agent: the instances, the edge process and the tunnel. Volumes
// stay.
func (c *CopyCheck) stopWorkloads(ctx context.Context) error {
	dir := c.dir(api.RoleClient)
	if !c.cfg.Client.Enabled || !exists(dir) {
		return nil
	}
	last, err := state.LastIdentity(dir)
	if err != nil || last.Copied { // In a copy at another path, the files name the original's processes.
		return err
	}
	if c.cfg.Executable != "" {
		_, err = edge.Stop(edgeDir(c.cfg.DataDir))
		err = errors.Join(err, tunnel.Stop(tunnelDir(c.cfg.DataDir)))
	}
	drivers := c.cfg.Client.Drivers
	if drivers == nil {
		drivers = hostDrivers(dir, "", func(string) bool { return true }, nil, hclog.NewNullLogger())
	}
	return errors.Join(err, client.StopInstances(ctx, dir, drivers))
}

// notifySystemd reports the agent as ready, because systemd would otherwise kill it for waiting.
func (c *CopyCheck) notifySystemd(status string) {
	if c.cfg.NotifySocket != "" {
		notifySystemd(c.cfg.NotifySocket, "READY=1\nSTATUS="+status, c.logger)
	}
}

// TakeOver lets the copy in a data directory replace its original, and returns a message for the user. It needs no
// server. The agent carries it out, at once or when it next starts. For the default directory, see FindInstallation.
// It refuses unless the consent covers the volumes that a server has found to have newer backups.
func TakeOver(ctx context.Context, dataDir string, consent api.Consent) (string, error) {
	i, err := FindInstallation(ctx, dataDir)
	if err != nil {
		return "", err
	}
	newer := generation.LoadNewer(i.path(string(api.RoleClient)))
	if err := checkNewerBackups(newer, consent); err != nil {
		return "", err
	}
	var original *generation.Record
	for _, role := range []api.Role{api.RoleServer, api.RoleClient} {
		dir := i.path(string(role))
		saved := generation.Load(dir)
		unconfirmed := saved.Original == nil && exists(filepath.Join(dir, generation.UnconfirmedFile))
		if unconfirmed && len(i.PIDs()) > 0 {
			saved.Original = &saved.Record // The machine may have moved from there.
		}
		if saved.Original != nil {
			original = saved.Original
			err = errors.Join(err, generation.RequestTakeOver(dir))
		}
	}
	if original == nil {
		return "", fmt.Errorf("the agent in %s is not waiting as a copy. Run this command on the machine that 'cube cluster status' names, and check -data-dir", i.DataDir)
	}
	message := fmt.Sprintf("This machine now replaces the one at %s.", original.Address)
	if len(i.PIDs()) == 0 {
		message += " Start its agent."
	}
	switch {
	case newer == nil:
		message += " No server could say whether there are newer backups of its volumes. If there are, 'cube status' will show them."
	case len(newer.Volumes) > 0:
		message += " The newer backups are kept until you restore them or give them up: see 'cube status'."
	}
	return message, err
}

// checkNewerBackups lets a person choose between a copy's data and newer backups. newer may be nil.
func checkNewerBackups(newer *generation.NewerBackups, consent api.Consent) error {
	if newer == nil {
		return nil
	}
	var flags []string
	for _, name := range slices.Sorted(maps.Keys(newer.Volumes)) {
		if !consent.CoversVolume(name) {
			flags = append(flags, "-accept-loss "+name)
		}
	}
	if len(flags) == 0 {
		return nil
	}
	return fmt.Errorf("this machine would go on with older data. %s. To go on with the backups, switch this machine off, and run '%s' on another. To go on with the older data, add %s",
		wording.NewerBackups(newer.Volumes), api.RecoverCommand(newer.Node), strings.Join(flags, " "))
}
