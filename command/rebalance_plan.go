package command

import (
	"context"
	"fmt"
	"strconv"

	"cube/api"
	"cube/command/cli"
)

// maxShownMoves is the maximum number of moves listed in a plan unless -verbose is set.
const maxShownMoves = 20

func planRebalance(ctx context.Context, s *cli.Session, cluster api.Cluster, read *cli.ReadFlags,
	budget api.RebalanceBudget) error {
	plan, err := cluster.PlanRebalance(ctx, api.RebalanceRequest{Budget: budget})
	if err != nil {
		return cli.Failed(err, "planning a rebalance")
	}
	done, err := read.Emit(s, plan)
	if err != nil {
		return err
	}
	if !done {
		printRebalancePlan(s, read.Verbose, plan)
	}
	if len(plan.Moves) > 0 {
		return cli.ExitCode(cli.ExitChanges)
	}
	return cli.ExitCode(cli.ExitUnchanged)
}

func printRebalancePlan(s *cli.Session, all bool, p *api.RebalancePlan) {
	s.Print(s.Style.Heading(p.Summary) + "\n")
	if len(p.Moves) > 0 {
		s.Section("Moves")
		t := cli.NewTable("Instance", "From", "To", "Gain", "Reason")
		t.Blank = "-"
		shown := len(p.Moves)
		if !all {
			shown = min(shown, maxShownMoves)
		}
		for _, m := range p.Moves[:shown] {
			t.Add(m.Name, m.From, m.To, fmt.Sprintf("%.1f", m.Gain), m.Why)
		}
		s.PrintTable(cli.Format{}, t)
		if left := len(p.Moves) - shown; left > 0 {
			s.Print(fmt.Sprintf("and %s. Use -verbose to list all\n", cli.CountOf(left, "more move")))
		}
		s.Section("Nodes")
		t = cli.NewTable("Node", "CPU", "Memory", "Disk", "Leaving", "Arriving")
		t.Blank = "-"
		for i := range p.Nodes[:min(len(p.Nodes), maxShownJobs)] {
			n := &p.Nodes[i]
			cells := usageCells(&n.Before, &n.After, "")
			t.Add(n.Name, cells[0], cells[1], cells[2], strconv.Itoa(n.Leave), strconv.Itoa(n.Arrive))
		}
		s.PrintTable(cli.Format{}, t)
		s.Print("\n" + loadText(&p.Before, &p.After) + "\n")
	}
	for i := range p.Left {
		if i == 0 {
			s.Section("Not moved")
		}
		s.Print(cli.Printable(fmt.Sprintf("%s: %s", cli.CountOf(p.Left[i].Instances, "instance"), p.Left[i].Why)) +
			"\n")
	}
}

// loadText describes how the moves change the load: "Fullest node: 81% -> 60%, emptiest node: 0% -> 40%, nodes in use:
// 3 -> 4".
func loadText(before, after *api.Levels) string {
	text := fmt.Sprintf("Fullest node: %.0f%% -> %.0f%%, emptiest node: %.0f%% -> %.0f%%", before.Fullest,
		after.Fullest, before.Emptiest, after.Emptiest)
	if before.Used != after.Used {
		text += fmt.Sprintf(", nodes in use: %d -> %d", before.Used, after.Used)
	}
	return text
}
