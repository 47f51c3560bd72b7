package command

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"

	"cube/api"
	"cube/api/wording"
	"cube/command/cli"
	"cube/command/wait"
)

// maxLostMachines is far more than a person can decide about at once.
const maxLostMachines = 100

// machineRecovery is a run of 'cube node recover'. It gets the user's consent, has the leader recover the volumes, and
// removes the machine.
type machineRecovery struct {
	read     cli.ReadFlags
	onlyPlan bool

	named   string // the machine, as the user has named it
	s       *cli.Session
	cluster api.Cluster
	monitor *wait.Monitor
	plan    *api.NodeRecovery // is updated with the outcome
	machine machine           // has no role if it was removed earlier
}

func newNodeRecover(m *cli.Meta) *cli.Command {
	var r machineRecovery
	return &cli.Command{
		Meta: m, Name: "node recover", Args: "<machine>...", Min: 1, Max: maxLostMachines, Predict: cli.PredictMachines,
		MayLoseData: true, ReplacesCopy: true,
		ReadsInput: true,
		Synopsis:   "Recover from a lost machine",
		Description: `
Shows where each volume of a lost machine goes and how much of it is lost, and asks once. It then restores the latest
backups to nodes that can run their tasks, and removes the machine, also if it was a server. Make sure that the machine
is switched off.

The volumes of an instance come back from one moment, and a volume without backups starts over. If a volume has backups
that Cube can't restore by itself, the other instances' volumes are still restored, but the machine stays, and the exit
code is 2. To restore one volume and leave the rest, use 'cube volume restore'.

If all servers but one are lost, run the command as root on that one, name the others, and give -machine-is-off for
each. That server first goes on alone, and loses the changes that had not reached it. If several are left, but no
majority, see 'cube operator raft recover -h'.

If you press Ctrl-C, the leader goes on. Run the command again to remove the machine. In a script, give
-machine-is-off, and -accept-loss for each volume.`,
		Example: `
$ cube node recover m2
$ cube node recover -machine-is-off m2 -accept-loss data_db m2
$ cube node recover -machine-is-off m1 -machine-is-off m2 m1 m2`,
		Flags: func(f *flag.FlagSet) {
			f.BoolVar(&r.onlyPlan, "plan", false, "Only show the plan.")
			r.read.DeclareData(f)
		},
		Run: cli.OnCluster(&r.read, "recovering", r.run),
	}
}

func (r *machineRecovery) run(ctx context.Context, s *cli.Session, c api.Cluster, args []string) error {
	r.s = s
	r.cluster = c
	if len(args) > 1 && r.read.PrintsData() {
		return errors.New("with -json or -t, name one machine at a time")
	}
	if !r.onlyPlan && !r.read.PrintsData() {
		if err := regainLeader(ctx, s, c); err != nil {
			return err
		}
	}
	code := cli.ExitOK
	for _, name := range args { // One that needs a decision doesn't hold up the others.
		r.machine = machine{}
		if err := r.recoverMachine(ctx, name); err != nil {
			code = max(code, s.Report(cli.Failed(err, "recovering %q", name)))
		}
	}
	if code != cli.ExitOK {
		return cli.ExitCode(code)
	}
	return nil
}

func (r *machineRecovery) recoverMachine(ctx context.Context, name string) error {
	r.named = name
	if err := r.find(ctx, name); err != nil {
		return err
	}
	if !r.read.PrintsData() {
		r.printPlan()
	}
	if !r.onlyPlan && r.hasWork() {
		if err := r.getConsent(); err != nil {
			return err
		}
		ctx, stop := r.s.Interrupt(ctx)
		defer stop()
		err := r.carryOut(ctx)
		if ctx.Err() != nil {
			return fmt.Errorf("interrupted, but the leader goes on with what has begun. To finish, run %s", r.retryCommand())
		}
		if err != nil {
			return err
		}
		if err := r.awaitDatabases(ctx); err != nil {
			return err
		}
	}
	done, err := r.read.Emit(r.s, r.plan)
	if err != nil || len(r.blocked()) == 0 {
		return err
	}
	if !done {
		r.printBlocked()
	}
	return cli.ExitCode(cli.ExitNotPlaced)
}

// hasWork reports whether anything can be done before the user has decided about the blocked steps.
func (r *machineRecovery) hasWork() bool {
	acts := func(s api.RecoveryStep) bool { return s.Acts() }
	isRemovable := len(r.blocked()) == 0 && !r.plan.Removed
	return isRemovable || len(r.plan.Locked) > 0 || slices.ContainsFunc(r.plan.Steps, acts)
}

func (r *machineRecovery) awaitDatabases(ctx context.Context) (err error) {
	for _, step := range r.plan.Steps {
		if step.Move != nil {
			failure := wait.ForReplay(ctx, r.s, r.monitor, r.cluster, step.Move)
			err = cmp.Or(err, failure)
		}
	}
	return err
}

func (r *machineRecovery) retryCommand() string {
	return "'" + api.RecoverCommand(r.named) + "'"
}

func (r *machineRecovery) blocked() []api.RecoveryStep {
	return slices.DeleteFunc(slices.Clone(r.plan.Steps), func(s api.RecoveryStep) bool {
		return s.Action != api.RecoverBlocked
	})
}

func (r *machineRecovery) fetchPlan(ctx context.Context, node string) (*api.NodeRecovery, error) {
	return cli.Retry(ctx, r.s, cli.ShouldRetryWrite, func() (*api.NodeRecovery, error) {
		return r.cluster.PlanNodeRecovery(ctx, node)
	})
}

// find gets the plan and the machine's roles. A machine that is only a server has an empty plan.
func (r *machineRecovery) find(ctx context.Context, name string) error {
	plan, planErr := r.fetchPlan(ctx, name)
	code := api.CodeOf(planErr)
	mayBeServer := code == api.CodeNotFound || code == api.CodeConflict
	if planErr != nil && !mayBeServer {
		return planErr
	}
	all, err := cli.Retry(ctx, r.s, cli.ServersAway, func() ([]machine, error) {
		return listMachines(ctx, r.cluster, false)
	})
	if err != nil {
		return err
	}
	if planErr == nil {
		r.plan = plan
		if i := slices.IndexFunc(all, func(m machine) bool { return slices.Contains(m.ids(), plan.NodeID) }); i >= 0 {
			r.machine = all[i]
		}
		return nil
	}
	r.machine, err = chooseMachine(all, name, false)
	switch {
	case err != nil || r.machine.Server == nil:
		return cmp.Or(err, planErr)
	case r.machine.NodeView != nil: // The user has named its server.
		r.plan, err = r.fetchPlan(ctx, r.machine.ID)
		return err
	case r.machine.running():
		return errors.New(r.machine.describe() + " is running, so it isn't lost")
	}
	r.plan = &api.NodeRecovery{NodeID: r.machine.Server.ID, NodeName: r.machine.Server.Name,
		Steps: []api.RecoveryStep{}}
	return nil
}

func (r *machineRecovery) printPlan() {
	for _, name := range r.plan.Locked {
		r.s.Print(cli.Printable("Shared directory "+name+" keeps its files, and another node may then write to it") +
			"\n")
	}
	t := cli.NewTable("Volume", "Instance", "Size", "Plan", "Lost")
	t.NoTruncate = []string{"Volume", "Plan", "Lost"}
	for _, step := range r.plan.Steps {
		size := "unknown"
		if step.Size > 0 {
			size = wording.Size(step.Size)
		}
		action, lost := recoveryTexts(&step)
		instance := step.Instance
		if step.Unused {
			instance = "none (unused)"
		}
		t.Add(step.Volume, instance, size, action, lost)
	}
	if len(t.Rows) == 0 && r.plan.Removed {
		r.s.Print(cli.Printable(r.plan.NodeName+" has been removed, and no instance waits for its data") + "\n")
		return
	}
	if len(t.Rows) == 0 {
		r.s.Print(cli.Printable("No data is left to recover from "+r.plan.NodeName) + "\n")
		return
	}
	r.s.PrintTable(r.read.Format(r.s), t)
	r.s.Print("\n")
	for _, step := range r.plan.Steps {
		r.s.PrintWarnings(step.Warnings)
	}
}

func recoveryTexts(step *api.RecoveryStep) (action, lost string) {
	switch step.Action {
	case api.RecoverRestore:
		return "restore to " + step.ToName, fmt.Sprintf("all writes since %s (%s ago)",
			api.Latest(step.Until, step.Unchanged).UTC().Format("Jan 2 15:04:05 MST"), cli.Duration(step.Lost))
	case api.RecoverPromote:
		return "promote its standby on " + step.ToName, "the commits that the standby may lack"
	case api.RecoverSeed:
		return "start from " + step.Seed, "all that the program has changed"
	case api.RecoverEmpty:
		return "start empty", "ALL its data: it has no backup"
	case api.RecoverDrop:
		if step.Trashed != "" {
			return "leave behind", fmt.Sprintf("copy %.8s in the trash", step.Trashed)
		}
		return "leave behind", "this node's copy, which no instance waits for"
	}
	return "needs your decision", "nothing is restored yet"
}

func (r *machineRecovery) printReasons() {
	for _, step := range r.blocked() {
		problem := strings.ReplaceAll(step.Problem, "\n", " ")
		r.s.Print(cli.Printable("Volume "+step.Volume+" is not recovered: "+problem) + "\n")
	}
}

func (r *machineRecovery) printBlocked() {
	r.printReasons()
	if !r.plan.Removed {
		r.s.Print(cli.Printable(r.plan.NodeName) + " stays in the cluster. ")
	}
	r.s.Print("To go on after that, run " + r.retryCommand() + "\n")
}

// getConsent gets the consent for all steps, from the flags or with one question.
func (r *machineRecovery) getConsent() error {
	consent := r.s.Flags.Consent
	var flags []string
	if !consent.SaysOff(r.plan.NodeID, r.plan.NodeName) {
		flags = append(flags, "-machine-is-off "+r.plan.NodeName)
	}
	for _, step := range r.plan.Steps {
		isAccepted := consent.CoversVolume(step.Volume) || slices.Contains(consent.Loss, step.Consent())
		if step.Action != api.RecoverBlocked && !isAccepted {
			flags = append(flags, "-accept-loss "+step.Consent())
			consent.Loss = append(consent.Loss, step.Consent())
		}
	}
	if len(flags) == 0 {
		return nil
	}
	if !r.s.IsTerminal() || r.read.PrintsData() {
		return fmt.Errorf("this needs your consent, so its volumes were left as they are. To go ahead, add %s",
			strings.Join(flags, " "))
	}
	question := "Is " + r.plan.NodeName + " switched off, and do you want to go ahead?"
	if len(r.blocked()) == 0 && !r.plan.Removed {
		question = "Cube will also remove " + r.machine.describe() + ". " + question
	}
	r.printReasons()
	if err := r.s.Confirm(false, cli.Printable(question)); err != nil {
		return err
	}
	consent.Off = slices.Concat(consent.Off, []string{r.plan.NodeID})
	r.s.Flags.Consent = consent
	return nil
}

// carryOut has the leader recover the volumes, and follows the restores. The last answer has what is left, and proves
// that the machine hasn't come back.
func (r *machineRecovery) carryOut(ctx context.Context) error {
	r.monitor = wait.NewMonitorFor(r.s, r.cluster, &r.read)
	request := api.RecoveryRequest{Since: r.plan.At}
	for _, step := range r.plan.Steps {
		request.Steps = append(request.Steps,
			api.AcceptedStep{Volume: step.Volume, Action: step.Action, Until: step.Until})
	}
	var left *api.NodeRecovery
	for round := 0; round < 2 || slices.ContainsFunc(left.Steps, isRestoring); round++ {
		var err error
		left, err = cli.Write(ctx, r.s, func(ctx context.Context, w api.WriteMeta) (*api.NodeRecovery, error) {
			return r.cluster.RecoverNode(ctx, r.plan.NodeID, request, w)
		})
		switch {
		case api.CodeOf(err) == api.CodeNotFound: // It is only a server, or it was removed and nothing waits for it.
			left = &api.NodeRecovery{}
		case err != nil && round > 0:
			return fmt.Errorf("%w. The volumes that were restored stay in use: see 'cube status'", err)
		case err != nil:
			return err
		}
		if err := r.follow(ctx, left); err != nil {
			return err
		}
	}
	r.noteOutcome(left)
	if len(r.blocked()) > 0 || r.plan.Removed {
		return nil
	}
	return r.remove(ctx)
}

func isRestoring(s api.RecoveryStep) bool { return s.Move != nil }

// step returns the plan's step for a volume, which it adds if there is none.
func (r *machineRecovery) step(volume string) *api.RecoveryStep {
	i := slices.IndexFunc(r.plan.Steps, func(s api.RecoveryStep) bool { return s.Volume == volume })
	if i < 0 {
		i = len(r.plan.Steps)
		r.plan.Steps = append(r.plan.Steps, api.RecoveryStep{Volume: volume})
	}
	return &r.plan.Steps[i]
}

func (r *machineRecovery) follow(ctx context.Context, left *api.NodeRecovery) error {
	for _, step := range left.Steps {
		move := step.Move
		if move == nil {
			continue
		}
		waitErr := wait.ForVolumeMove(ctx, r.monitor, r.cluster, move)
		if err := cmp.Or(waitErr, ctx.Err()); err != nil {
			return err
		}
		if move.Failure != "" {
			r.monitor.Log(true, cli.Printable("The restore of volume "+step.Volume+" failed: "+string(move.Failure)))
			continue
		}
		r.step(step.Volume).Move = move
		done := "Restored volume " + step.Volume + " to "
		if move.Promotion != "" {
			done = "Promoted the standby of volume " + step.Volume + " on "
		}
		r.monitor.Log(true, cli.Printable(done+move.ToName))
	}
	return nil
}

// noteOutcome blocks the steps that are left, and reports the releases that aren't.
func (r *machineRecovery) noteOutcome(left *api.NodeRecovery) {
	for _, step := range left.Steps {
		if step.Action == api.RecoverBlocked {
			*r.step(step.Volume) = step
		}
	}
	for _, step := range r.plan.Steps {
		if step.Releases() {
			r.monitor.Log(true, cli.Printable("Released volume "+step.Volume))
		}
	}
}

func (r *machineRecovery) remove(ctx context.Context) (err error) {
	removal := machineRemoval{force: true, yes: true} // The user has stated that the machine is off.
	if r.machine.Server == nil {
		_, err = removal.removeClient(ctx, r.s, r.cluster, r.plan.NodeID)
	} else {
		err = r.checkServerLost(ctx)
		if err == nil {
			err = removal.removeServer(ctx, r.s, r.cluster, r.machine)
		}
	}
	if err != nil {
		return fmt.Errorf("its volumes are recovered, but the machine was not removed: %w", err)
	}
	r.plan.Removed = true
	if !r.read.PrintsData() {
		removal.print(r.s, cli.Format{}, r.machine)
		if r.machine.Server != nil {
			r.s.PrintAdvice("The cluster now has one server fewer. To replace it, run 'cube install' with the other machines and a new one. If a pipeline's CUBE_ADDR names it, change that.")
		}
	}
	return nil
}

func (r *machineRecovery) checkServerLost(ctx context.Context) error {
	peers, err := cli.Retry(ctx, r.s, cli.ServersAway, func() ([]api.RaftPeer, error) {
		return r.cluster.RaftPeers(ctx)
	})
	if slices.ContainsFunc(peers, func(p api.RaftPeer) bool { return p.ID == r.machine.Server.ID && p.Alive }) {
		return errors.New("its server is still running")
	}
	return err
}
