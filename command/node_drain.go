package command

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/api/brief"
	"cube/internal/lib/signal"
)

// drainFlags holds the flags for 'cube node drain'.
type drainFlags struct {
	deadline                       time.Duration
	force, ignoreSystem, reboot    bool
	message                        string
	cancel, keepIneligible, detach bool
	isSet                          func(name string) bool
}

func (o *drainFlags) declare(f *flag.FlagSet) {
	f.DurationVar(&o.deadline, "deadline", api.DefaultDrainDeadline,
		"Stop all remaining instances after this `duration`, such as 90m.")
	f.BoolVar(&o.force, "force", false, "Stop all instances immediately, without waiting for replacements.")
	f.BoolVar(&o.ignoreSystem, "ignore-system", false, "Do not stop instances of system jobs.")
	f.BoolVar(&o.reboot, "reboot", false,
		"Leave system jobs and services with volumes in place, and end the drain when the machine has rebooted.")
	f.StringVar(&o.message, "message", "", "Record a `message` explaining why the node is being drained.")
	f.BoolVar(&o.cancel, "cancel", false, "Cancel the drain. Instances that have already moved do not move back.")
	f.BoolVar(&o.keepIneligible, "keep-ineligible", false,
		"Keep the node ineligible after canceling the drain. Requires -cancel.")
	f.BoolVar(&o.detach, "detach", false, "Do not wait for the drain to complete.")
	o.isSet = func(name string) (yes bool) {
		f.Visit(func(g *flag.Flag) { yes = yes || g.Name == name })
		return yes
	}
}

// check rejects conflicting flags.
func (o *drainFlags) check() error {
	if o.cancel {
		for _, other := range []string{"deadline", "force", "ignore-system", "message", "reboot"} {
			if o.isSet(other) {
				return fmt.Errorf("-cancel cannot be combined with -%s", other)
			}
		}
		return nil
	}
	switch {
	case o.keepIneligible:
		return errors.New("-keep-ineligible requires -cancel. A drained node always stays ineligible")
	case o.force && o.isSet("deadline"):
		return errors.New("-force cannot be combined with -deadline")
	case o.deadline == 0:
		return errors.New("-deadline must be positive. To stop all instances immediately, use -force")
	case o.deadline < 0:
		return fmt.Errorf("-deadline must be positive, got %s", o.deadline)
	}
	return nil
}

func (o *drainFlags) request() api.DrainRequest {
	r := api.DrainRequest{Deadline: o.deadline, Force: o.force, IgnoreSystem: o.ignoreSystem, Message: o.message,
		Reboot: o.reboot}
	if o.force {
		r.Deadline = 0
	}
	return r
}

func newNodeDrain(m *Meta) *command {
	var o drainFlags
	return &command{
		meta: m, name: "node drain", args: "<node>", min: 1, max: 1, predict: predictNodes,
		mayLoseData: true,
		synopsis:    "Move all instances off a node",
		description: `
Drains a node: the scheduler stops placing instances on it, and moves the existing ones to other nodes. Each task's
migrate block limits how many instances move at a time. The next instance moves when the previous one is healthy on
its new node. Instances of batch jobs are allowed to finish. Instances of system jobs stop last. At the deadline, all
remaining instances are stopped.

The node stays ineligible until you run 'cube node eligibility -enable'.

Before a reboot, use -reboot. Services that are bound to the node's volumes then keep running until the machine shuts
down, and start again when it is back. The node becomes eligible by itself.

If Cube manages an edge's DNS records, the drain also waits until they are deleted and their TTL has passed.

Waits until the drain is complete. If you press Ctrl-C, the command detaches and the drain continues. To cancel the
drain, use -cancel.`,
		example: `
$ cube node drain -deadline 30m -message 'kernel update' n2
$ cube node drain -reboot n2
$ cube node drain -cancel n2`,
		flags: o.declare,
		run: func(ctx context.Context, s *session, args []string) error {
			if err := o.check(); err != nil {
				return err
			}
			cluster, err := s.cluster()
			if err != nil {
				return err
			}
			id, err := resolveNode(ctx, cluster, args[0])
			if err != nil {
				return failed(err, "reading node %q", args[0])
			}
			if o.cancel {
				return cancelDrain(ctx, s, cluster, id, args[0], o.keepIneligible)
			}
			node, err := write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.NodeView, error) {
				return cluster.DrainNode(ctx, id, o.request(), w)
			})
			if err != nil {
				return failed(err, "draining node %q", args[0])
			}
			if o.detach {
				fmt.Fprintf(s.Stdout, "Node %s (%s): %s\n", printable(node.Name), format{}.id(node.ID),
					printable(drainText(node.Drain, s.Now())))
				return nil
			}
			return followDrain(ctx, s, cluster, node)
		},
	}
}

func cancelDrain(ctx context.Context, s *session, cluster api.Cluster, id, nameOrID string, keep bool) error {
	node, err := write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.NodeView, error) {
		return cluster.CancelDrain(ctx, id, api.CancelDrainRequest{KeepIneligible: keep}, w)
	})
	if err != nil {
		return failed(err, "cancelling the drain on node %q", nameOrID)
	}
	fmt.Fprintf(s.Stdout, "Cancelled the drain on node %s (%s). The node is %s\n", printable(node.Name),
		format{}.id(node.ID), eligibility(node))
	return nil
}

// followDrain displays drain progress until the drain finishes.
func followDrain(ctx context.Context, s *session, cluster api.Cluster, node *api.NodeView) error {
	ctx, stop := s.Interrupt(ctx)
	defer stop()
	m := newMonitor(s, cluster, timeoutFlag{}, false)
	m.screen.log(true,
		printable(fmt.Sprintf("Node %s (%s): %s", node.Name, format{}.id(node.ID), drainText(node.Drain, s.Now()))))
	printed, offline := map[string]string{}, false
	advice := ""
	for index := uint64(0); ; {
		status, meta, err := cluster.NodeDrain(ctx, node.ID, api.Query{Index: index, Wait: watchWait})
		index = meta.Index // After an error the index is 0, so the next query returns immediately.
		switch {
		case ctx.Err() != nil:
			m.screen.finish()
			m.screen.log(true,
				fmt.Sprintf("Detached. To check drain progress, run 'cube node status %s'. To cancel it, run 'cube node drain -cancel %s'", printable(node.Name), printable(node.Name)))
			return nil
		case err != nil && !api.IsTransient(err):
			return failed(err, "reading drain status for node %q", node.Name)
		}
		offline = m.reportConnection(offline, err)
		if err != nil {
			signal.Pause(ctx, retryPause) // cancellation is handled in the next iteration
			continue
		}
		if !status.Drain.Active() {
			return printDrainResult(m, status)
		}
		showDrain(m.screen, status, s.Now(), printed)
		if advice == "" {
			advice = drainAdvice(ctx, cluster, &node.Node, status)
			if advice != "" {
				m.screen.log(false, advice)
			}
		}
	}
}

// drainAdvice says what to do about a drain that is stuck. It returns "" if there is nothing to say.
func drainAdvice(ctx context.Context, cluster api.Cluster, node *api.Node, status *api.DrainStatus) string {
	moving := slices.ContainsFunc(status.Left, func(i api.DrainingInstance) bool { return !i.Stuck })
	switch {
	case status.Drain.Reboot && len(status.Left) > 0 && !moving && len(status.Volumes)+len(status.Records) == 0:
		return "If these instances may be down until the machine is back, you can reboot it now. That ends the drain"
	case !status.Drain.Reboot && waitsForVolume(ctx, cluster, node, status):
		return "If the machine will be back soon, press Ctrl-C and run: cube node drain -reboot " + printable(node.Name)
	}
	return ""
}

// waitsForVolume reports whether the drain is stuck on an instance that writes to one of the node's own volumes. It
// only looks at the first stuck instance that it can read, because there may be very many.
func waitsForVolume(ctx context.Context, cluster api.Cluster, node *api.Node, status *api.DrainStatus) bool {
	for _, left := range status.Left {
		if !left.Stuck {
			continue
		}
		if a, _, err := cluster.Allocation(ctx, left.Allocation, api.Query{}); err == nil {
			return slices.ContainsFunc(a.Volumes, func(r api.VolumeRequest) bool {
				v := node.Volume(r.Source)
				return !r.Reads() && v != nil
			})
		}
	}
	return false
}

// showDrain prints drain progress since the last call. The map records the last line printed for each subject.
func showDrain(out screen, status *api.DrainStatus, now time.Time, printed map[string]string) {
	log := func(subject, text string) {
		if printed[subject] != text {
			out.log(false, printable(text))
			printed[subject] = text
		}
	}
	redraws := out.refreshEvery() > 0
	if !redraws {
		log("", status.Lines()[0])
	}
	for _, left := range status.Left {
		text := left.Waits
		if !strings.HasPrefix(text, left.Name+" ") {
			text = left.Name + ": " + text
		}
		if left.Stuck {
			text += ". If it has not moved by " + deadlineText(status.Drain, now) + ", it will be stopped"
		}
		if left.Stuck || !redraws {
			// Always log stuck instances on their own line, because the live table would truncate the explanation.
			log(left.Allocation, text)
		}
	}
	for _, move := range status.Volumes {
		log(move.ID, "volume "+move.Volume.Name+" is moving to "+move.ToName)
	}
	for _, r := range status.Records {
		log(r.Name+" "+r.Address.String(), r.Waits())
	}
	if redraws {
		out.show(drainLines(status))
	}
}

// deadlineText formats the drain deadline in local time, including the date if the time alone would be ambiguous.
func deadlineText(d *api.Drain, now time.Time) string {
	if d.Deadline.Sub(now) > 12*time.Hour {
		return d.Deadline.In(now.Location()).Format(time.DateTime)
	}
	return d.Deadline.In(now.Location()).Format(time.TimeOnly)
}

// printDrainResult prints the result of a drain.
func printDrainResult(m *monitor, status *api.DrainStatus) error {
	m.screen.finish()
	d := status.Drain
	if d == nil {
		m.screen.log(true, printable("The drain on node "+status.NodeName+" was cancelled"))
		return exitCode(exitNotPlaced)
	}
	how := ""
	if !d.EndedAt.Before(d.Deadline) {
		how = ". The deadline was reached, and the remaining instances were stopped"
	}
	result := countOf(d.Instances, "instance") + " moved or stopped in " + duration(d.EndedAt.Sub(d.StartedAt))
	if d.Reboot { // If the drain began without -reboot, the count includes the instances that stay.
		result = "only system jobs and services with volumes stay on it"
	}
	m.screen.log(true, printable("Node "+status.NodeName+" is drained: "+result+how))
	if len(status.Stopped) > 0 {
		m.screen.log(true, printable("Stopped and not moved, because the data is on this node: "+
			brief.List(status.Stopped, 10)+". See 'cube status'"))
	}
	if len(status.Staying) > 0 {
		m.screen.log(true, printable("Will be down during the reboot, because the data is on this node: "+
			brief.List(status.Staying, 10)))
	}
	for _, r := range status.Records {
		m.screen.log(true, printable("Visitors may still arrive: "+r.Waits()))
	}
	if d.Reboot {
		m.screen.log(true, "You can reboot the machine now. The node becomes eligible when it is back")
	}
	return nil
}

// drainLines returns a progress line for each instance still on the node.
func drainLines(status *api.DrainStatus) []instanceLine {
	out := []instanceLine{{name: fmt.Sprintf("%d of %d moved", status.Moved(),
		max(status.Drain.Instances, len(status.Left))), done: true}}
	for _, left := range status.Left {
		out = append(out, instanceLine{name: left.Name, id: left.Allocation, node: left.Node,
			phase: left.Phase.String(),
			note:  strings.TrimPrefix(left.Waits, left.Name+" ")})
	}
	return out
}

// drainText returns a one-line summary of the drain.
func drainText(d *api.Drain, now time.Time) string {
	text := ""
	switch {
	case d == nil:
		return "not draining"
	case !d.Active():
		text = "drained " + (format{now: now}).ago(d.EndedAt)
	case d.Stage == api.DrainForced:
		text = "draining, deadline reached, stopping the remaining instances"
	default:
		text = "draining, " + duration(d.Deadline.Sub(now)) + " left"
	}
	if d.Reboot {
		text += ", for a reboot"
	}
	if d.By != "" {
		text += ", by " + d.By
	}
	if d.Message != "" {
		text += ": " + d.Message
	}
	return text
}
