package command

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/posener/complete"

	"cube/api"
	"cube/api/wording"
	"cube/command/cli"
	"cube/command/submit"
)

// maxShownJobs is the maximum number of jobs listed in a simulation unless -verbose is set.
const maxShownJobs = 20

func newSim(m *cli.Meta) *cli.Command {
	var variables submit.Inputs
	var read cli.ReadFlags
	return &cli.Command{
		Meta: m, Name: "sim", Args: "node-down|drain|scale|run <target> ...", Min: 2, Max: -1,
		Predict: predictSimArgs, ReadsInput: true, ErrorCode: cli.ExitPlanError,
		Namespaced: true,
		Synopsis:   "Simulate node failures and other changes",
		Description: `
Shows what would happen after one or more changes, without making them. The simulation uses the real scheduler and the
current state of the cluster.

    node-down <node>       the node fails, and its instances are lost
    drain <node>           the node is drained
    scale <name>=<count>   the task is scaled to <count> instances
    run <file>             a task file is submitted; - is standard input

The first line shows whether everything would fit. It is followed by the affected jobs, the reasons why instances
would not fit, and the nodes that change most. Instances that are already waiting for capacity are ignored.
Lower-priority instances can be preempted, as in the real cluster. The result is the final state: rolling updates may
need more capacity while they are in progress. If the failed nodes take the servers' majority along, nothing would move.

Exit codes: 0 if everything would fit, 1 if not or if nothing would move, 255 on error.`,
		Example: `
$ cube sim node-down n3
$ cube sim drain n3 scale web=12
$ cube sim run web.hcl node-down n1`,
		Flags: func(f *flag.FlagSet) {
			variables.Declare(f)
			read.DeclareData(f)
			f.BoolVar(&read.Verbose, "verbose", false, "List every affected job.")
			f.BoolVar(&read.Stale, "stale", false,
				"Allow any server to answer, not just the leader. The data may be out of date.")
		},
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			if err := read.Check(); err != nil {
				return err
			}
			request, err := parseSimArgs(ctx, s, &variables, args)
			if err != nil {
				return err
			}
			cluster, err := s.Cluster()
			if err != nil {
				return err
			}
			sim, err := cli.Query(ctx, s, &read,
				func(ctx context.Context, q api.Query) (*api.Simulation, api.ReadMeta, error) {
					return cluster.Simulate(ctx, request, q)
				})
			if err != nil {
				return cli.Failed(err, "simulating")
			}
			done, err := read.Emit(s, sim)
			if err != nil {
				return err
			}
			if !done {
				printSimulation(s, read.Verbose, sim)
			}
			if !sim.Fits() {
				return cli.ExitCode(cli.ExitChanges)
			}
			return nil
		},
	}
}

// simChanges returns the kinds of changes that can be simulated.
func simChanges() []string { return []string{"node-down", "drain", "scale", "run"} }

// parseSimArgs parses the arguments, which come in pairs.
func parseSimArgs(ctx context.Context, s *cli.Session, variables *submit.Inputs,
	args []string) (r api.SimulationRequest, err error) {
	for i := 0; i < len(args); i += 2 {
		word := args[i]
		if !slices.Contains(simChanges(), word) {
			if near := cli.Nearest(word, simChanges()); near != "" {
				return r, fmt.Errorf("unknown change %.40q. Did you mean %s?", word, near)
			}
			return r, fmt.Errorf("unknown change %.40q: must be one of %s", word, strings.Join(simChanges(), ", "))
		}
		if i+1 == len(args) {
			return r, fmt.Errorf("missing argument after %s. Example: 'cube sim node-down n3' or 'cube sim scale web=12'",
				word)
		}
		arg, what := args[i+1], api.Assumption{}
		switch word {
		case "node-down":
			what.NodeDown = arg
		case "drain":
			what.Drain = arg
		case "scale":
			name, number, _ := strings.CutLast(arg, "=")
			count, ok := parseInstanceCount(number)
			if name == "" || !ok {
				return r, fmt.Errorf("invalid scale %.80q: use a name and a count from 0 to %d, such as web=12", arg,
					api.MaxTaskInstances)
			}
			t, err := submit.FindTarget(ctx, s, name, cli.OneTask)
			if err != nil {
				return r, err
			}
			job, task := cli.SplitName(t.Name)
			what.Scale = &api.ScaleAssumption{Job: job, Task: task, Count: count}
		case "run":
			project, err := submit.Read(ctx, s, variables, submit.NamedSource(arg))
			if err != nil {
				return r, err
			}
			what.Run = &project.Submission
		}
		r.Changes = append(r.Changes, what)
	}
	return r, nil
}

func printSimulation(s *cli.Session, all bool, sim *api.Simulation) {
	paint := cli.Green
	if !sim.Fits() {
		paint = cli.Red
	}
	s.Print(s.Style.Paint(paint, sim.Summary) + "\n")
	if len(sim.Jobs) > 0 {
		s.Section("Jobs")
		printOutcomes(s, all, sim)
	}
	for _, note := range sim.Notes {
		s.Print("\n" + note + "\n")
	}
	if len(sim.Data) > 0 {
		s.Section("Data, if the disk is lost too")
	}
	for _, d := range sim.Data {
		s.Print(cli.Printable(d.NodeName+": "+d.Summary) + "\n")
	}
	s.Section("Nodes")
	t := cli.NewTable("Node", "CPU", "Memory", "Disk", "Leaving", "Arriving")
	t.Blank = "-"
	for i := range sim.Nodes {
		n := &sim.Nodes[i]
		name := n.Name
		if n.Gone != "" {
			name += " (" + n.Gone + ")"
		}
		cells := usageCells(&n.Before, &n.After, n.Gone)
		t.Add(name, cells[0], cells[1], cells[2], strconv.Itoa(n.Leave), strconv.Itoa(n.Arrive))
	}
	cells := usageCells(&sim.Before, &sim.After, "")
	t.Add("total", cells[0], cells[1], cells[2])
	s.PrintTable(cli.Format{}, t)
}

func printOutcomes(s *cli.Session, all bool, sim *api.Simulation) {
	t := cli.NewTable("Name", "Instances", "From", "To")
	t.Blank = "-"
	var why []string
	left := 0
	for i := range sim.Jobs {
		j := &sim.Jobs[i]
		if i >= maxShownJobs && !all {
			left++
			continue
		}
		if j.Message != "" {
			why = append(why, j.Name+": "+j.Message)
		}
		for k := range j.Tasks {
			task := &j.Tasks[k]
			name := j.Name
			if len(j.Tasks) > 1 || task.Task != api.ShortName(j.Name) {
				name += "/" + task.Task
			}
			t.Add(name, task.Summary, wording.NodeCounts(task.From), wording.NodeCounts(task.To))
			why = append(why, task.Reasons...)
		}
	}
	s.PrintTable(cli.Format{}, t)
	if left > 0 {
		s.Print(fmt.Sprintf("and %s. Use -verbose to list all\n", cli.CountOf(left, "more job")))
	}
	if len(why) > 0 {
		s.Print("\n")
	}
	for _, line := range why {
		s.Print(s.Style.Paint(cli.Yellow, cli.Printable(line)) + "\n")
	}
}

// usageCells formats the change in reserved CPU, memory and disk, such as "12% -> 93%".
func usageCells(before, after *api.Fill, gone string) [3]string {
	cell := func(heldBefore, totalBefore, heldAfter, totalAfter int64) string {
		was, is := cli.Percent(heldBefore, totalBefore), cli.Percent(heldAfter, totalAfter)
		switch {
		case gone != "":
			return was + " -> -"
		case was == is:
			return is
		}
		return was + " -> " + is
	}
	return [3]string{
		cell(before.Held.CPU, before.Total.CPU, after.Held.CPU, after.Total.CPU),
		cell(before.Held.Memory, before.Total.Memory, after.Held.Memory, after.Total.Memory),
		cell(before.Held.Disk, before.Total.Disk, after.Held.Disk, after.Total.Disk),
	}
}

// predictSimArgs provides shell completion for change types and their arguments.
func predictSimArgs(m *cli.Meta) complete.Predictor {
	nodes, jobs, files := cli.PredictNodes(m), cli.PredictJobs(m), cli.PredictTaskFiles(m)
	return complete.PredictFunc(func(a complete.Args) []string {
		switch a.LastCompleted {
		case "node-down", "drain":
			return nodes.Predict(a)
		case "scale":
			return jobs.Predict(a)
		case "run":
			return files.Predict(a)
		}
		return simChanges()
	})
}
