package command

import (
	"context"
	"fmt"
	"strconv"

	"cube/api"
)

// maxShownMoves is the maximum number of moves listed in a plan unless -verbose is set.
const maxShownMoves = 20

func planRebalance(ctx context.Context, s *session, cluster api.Cluster, read *readFlags,
	budget api.RebalanceBudget) error {
	plan, err := cluster.PlanRebalance(ctx, api.RebalanceRequest{Budget: budget})
	if err != nil {
		return failed(err, "planning a rebalance")
	}
	done, err := read.emit(s, plan)
	if err != nil {
		return err
	}
	if !done {
		printRebalancePlan(s, read.verbose, plan)
	}
	if len(plan.Moves) > 0 {
		return exitCode(exitChanges)
	}
	return exitCode(exitUnchanged)
}

func printRebalancePlan(s *session, all bool, p *api.RebalancePlan) {
	s.print(s.style.heading(p.Summary) + "\n")
	if len(p.Moves) > 0 {
		s.section("Moves")
		t := newTable("Instance", "From", "To", "Gain", "Reason")
		t.blank = "-"
		shown := len(p.Moves)
		if !all {
			shown = min(shown, maxShownMoves)
		}
		for _, m := range p.Moves[:shown] {
			t.add(m.Name, m.From, m.To, fmt.Sprintf("%.1f", m.Gain), m.Why)
		}
		s.printTable(format{}, t)
		if left := len(p.Moves) - shown; left > 0 {
			s.print(fmt.Sprintf("and %s. Use -verbose to list all\n", countOf(left, "more move")))
		}
		s.section("Nodes")
		t = newTable("Node", "CPU", "Memory", "Disk", "Leaving", "Arriving")
		t.blank = "-"
		for i := range p.Nodes[:min(len(p.Nodes), maxShownJobs)] {
			n := &p.Nodes[i]
			cells := usageCells(&n.Before, &n.After, "")
			t.add(n.Name, cells[0], cells[1], cells[2], strconv.Itoa(n.Leave), strconv.Itoa(n.Arrive))
		}
		s.printTable(format{}, t)
		s.print("\n" + loadText(&p.Before, &p.After) + "\n")
	}
	for i := range p.Left {
		if i == 0 {
			s.section("Not moved")
		}
		s.print(printable(fmt.Sprintf("%s: %s", countOf(p.Left[i].Instances, "instance"), p.Left[i].Why)) + "\n")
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
