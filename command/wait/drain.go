package wait

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/api/brief"
	"cube/command/cli"
	"cube/command/show"
	"cube/internal/lib/signal"
)

// ForDrain displays drain progress until the drain finishes.
func ForDrain(ctx context.Context, s *cli.Session, cluster api.Cluster, node *api.NodeView) error {
	ctx, stop := s.Interrupt(ctx)
	defer stop()
	m := NewMonitor(s, cluster, cli.TimeoutFlag{}, false)
	defer m.screen.finish()
	heading := fmt.Sprintf("Node %s (%s): %s", node.Name, cli.Format{}.ID(node.ID), show.DrainText(node.Drain, s.Now()))
	m.screen.log(true, cli.Printable(heading))
	printed := map[string]string{}
	offline := false
	advice := ""
	var index uint64
	for {
		status, meta, err := cluster.NodeDrain(ctx, node.ID, api.Query{Index: index, Wait: watchWait})
		index = meta.Index // After an error the index is 0, so the next query returns immediately.
		switch {
		case ctx.Err() != nil:
			m.screen.finish()
			m.screen.log(true,
				fmt.Sprintf("Detached. To check drain progress, run 'cube node status %s'. To cancel it, run 'cube node drain -cancel %s'", cli.Printable(node.Name), cli.Printable(node.Name)))
			return nil
		case err != nil && !api.IsTransient(err):
			return cli.Failed(err, "reading drain status for node %q", node.Name)
		}
		offline = m.reportConnection(offline, err)
		if err != nil {
			signal.Pause(ctx, RetryPause) // cancellation is handled in the next iteration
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
	allStuck := len(status.Left) > 0 && !moving
	onlyInstancesLeft := len(status.Volumes)+len(status.Records) == 0
	switch {
	case status.Drain.Reboot && allStuck && onlyInstancesLeft:
		return "If these instances may be down until the machine is back, you can reboot it now. That ends the drain"
	case !status.Drain.Reboot && waitsForVolume(ctx, cluster, node, status):
		return "If the machine will be back soon, press Ctrl-C and run: cube node drain -reboot " +
			cli.Printable(node.Name)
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
			out.log(false, cli.Printable(text))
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
func printDrainResult(m *Monitor, status *api.DrainStatus) error {
	m.screen.finish()
	d := status.Drain
	if d == nil {
		m.screen.log(true, cli.Printable("The drain on node "+status.NodeName+" was cancelled"))
		return cli.ExitCode(cli.ExitNotPlaced)
	}
	how := ""
	if !d.EndedAt.Before(d.Deadline) {
		how = ". The deadline was reached, and the remaining instances were stopped"
	}
	result := cli.CountOf(d.Instances, "instance") + " moved or stopped in " + cli.Duration(d.EndedAt.Sub(d.StartedAt))
	if d.Reboot { // If the drain began without -reboot, the count includes the instances that stay.
		result = "only system jobs and services with volumes stay on it"
	}
	m.screen.log(true, cli.Printable("Node "+status.NodeName+" is drained: "+result+how))
	if len(status.Stopped) > 0 {
		m.screen.log(true, cli.Printable("Stopped and not moved, because the data is on this node: "+
			brief.List(status.Stopped, 10)+". See 'cube status'"))
	}
	if len(status.Staying) > 0 {
		m.screen.log(true, cli.Printable("Will be down during the reboot, because the data is on this node: "+
			brief.List(status.Staying, 10)))
	}
	for _, r := range status.Records {
		m.screen.log(true, cli.Printable("Visitors may still arrive: "+r.Waits()))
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
