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
)

// maxShownJobs is the maximum number of jobs listed in a simulation unless -verbose is set.
const maxShownJobs = 20

func newSim(m *Meta) *command {
	var variables variableFlags
	var read readFlags
	return &command{
		meta: m, name: "sim", args: "node-down|drain|scale|run <target> ...", min: 2, max: -1,
		predict: predictSimArgs, readsInput: true, errorCode: exitPlanError,
		namespaced: true,
		synopsis:   "Simulate node failures and other changes",
		description: `
Shows what would happen after one or more changes, without making them. The simulation uses the real scheduler and the
current state of the cluster.

    node-down <node>       the node fails, and its instances are lost
    drain <node>           the node is drained
    scale <name>=<count>   the task is scaled to <count> instances
    run <file>             a task file is submitted; - is standard input

The first line shows whether everything would fit. It is followed by the affected jobs, the reasons why instances
would not fit, and the nodes that change most. Instances that are already waiting for capacity are ignored.
Lower-priority instances can be preempted, as in the real cluster. The result is the final state: rolling updates may
need more capacity while they are in progress.

Exit codes: 0 if everything would fit, 1 if not, 255 on error.`,
		example: `
$ cube sim node-down n3
$ cube sim drain n3 scale web=12
$ cube sim run web.hcl node-down n1`,
		flags: func(f *flag.FlagSet) {
			variables.declare(f)
			read.declareData(f)
			f.BoolVar(&read.verbose, "verbose", false, "List every affected job.")
			f.BoolVar(&read.stale, "stale", false,
				"Allow any server to answer, not just the leader. The data may be out of date.")
		},
		run: func(ctx context.Context, s *session, args []string) error {
			if err := read.check(); err != nil {
				return err
			}
			request, err := parseSimArgs(ctx, s, &variables, args)
			if err != nil {
				return err
			}
			cluster, err := s.cluster()
			if err != nil {
				return err
			}
			sim, err := query(ctx, s, &read, func(ctx context.Context, q api.Query) (*api.Simulation,
				api.ReadMeta, error) {
				return cluster.Simulate(ctx, request, q)
			})
			if err != nil {
				return failed(err, "simulating")
			}
			done, err := read.emit(s, sim)
			if err != nil {
				return err
			}
			if !done {
				printSimulation(s, read.verbose, sim)
			}
			if !sim.Fits() {
				return exitCode(exitChanges)
			}
			return nil
		},
	}
}

// simChanges returns the kinds of changes that can be simulated.
func simChanges() []string { return []string{"node-down", "drain", "scale", "run"} }

// parseSimArgs parses the arguments, which come in pairs.
func parseSimArgs(ctx context.Context, s *session, variables *variableFlags,
	args []string) (r api.SimulationRequest, err error) {
	errorf := func(format string, a ...any) error { return fmt.Errorf(format, a...) }
	for i := 0; i < len(args); i += 2 {
		word := args[i]
		if !slices.Contains(simChanges(), word) {
			if near := nearest(word, simChanges()); near != "" {
				return r, errorf("unknown change %.40q. Did you mean %s?", word, near)
			}
			return r, errorf("unknown change %.40q: must be one of %s", word, strings.Join(simChanges(), ", "))
		}
		if i+1 == len(args) {
			return r, errorf("missing argument after %s. Example: 'cube sim node-down n3' or 'cube sim scale web=12'",
				word)
		}
		arg, what := args[i+1], api.Assumption{}
		switch word {
		case "node-down":
			what.NodeDown = arg
		case "drain":
			what.Drain = arg
		case "scale":
			at := strings.LastIndexByte(arg, '=')
			count, err := strconv.Atoi(arg[at+1:])
			if at < 1 || err != nil || count < 0 || count > api.MaxTaskInstances {
				return r, errorf("invalid scale %.80q: use a name and a count from 0 to %d, such as web=12", arg,
					api.MaxTaskInstances)
			}
			job, task := splitName(arg[:at])
			job, err = s.qualify(job)
			if err != nil {
				return r, err
			}
			what.Scale = &api.ScaleAssumption{Job: job, Task: task, Count: count}
		case "run":
			project, err := Read(ctx, s, variables, namedFile(arg))
			if err != nil {
				return r, err
			}
			what.Run = &project.Submission
		}
		r.Changes = append(r.Changes, what)
	}
	return r, nil
}

func printSimulation(s *session, all bool, sim *api.Simulation) {
	paint := green
	if !sim.Fits() {
		paint = red
	}
	s.print(s.style.paint(paint, sim.Summary) + "\n")
	if len(sim.Jobs) > 0 {
		s.section("Jobs")
		printOutcomes(s, all, sim)
	}
	for _, note := range sim.Notes {
		s.print("\n" + note + "\n")
	}
	if len(sim.Data) > 0 {
		s.section("Data, if the disk is lost too")
	}
	for _, d := range sim.Data {
		s.print(printable(d.NodeName+": "+d.Summary) + "\n")
	}
	s.section("Nodes")
	t := newTable("Node", "CPU", "Memory", "Disk", "Leaving", "Arriving")
	t.blank = "-"
	for i := range sim.Nodes {
		n := &sim.Nodes[i]
		name := n.Name
		if n.Gone != "" {
			name += " (" + n.Gone + ")"
		}
		cells := usageCells(&n.Before, &n.After, n.Gone)
		t.add(name, cells[0], cells[1], cells[2], strconv.Itoa(n.Leave), strconv.Itoa(n.Arrive))
	}
	cells := usageCells(&sim.Before, &sim.After, "")
	t.add("total", cells[0], cells[1], cells[2])
	s.printTable(format{}, t)
}

func printOutcomes(s *session, all bool, sim *api.Simulation) {
	t := newTable("Name", "Instances", "From", "To")
	t.blank = "-"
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
			t.add(name, task.Summary, wording.NodeCounts(task.From), wording.NodeCounts(task.To))
			why = append(why, task.Reasons...)
		}
	}
	s.printTable(format{}, t)
	if left > 0 {
		s.print(fmt.Sprintf("and %s. Use -verbose to list all\n", countOf(left, "more job")))
	}
	if len(why) > 0 {
		s.print("\n")
	}
	for _, line := range why {
		s.print(s.style.paint(yellow, printable(line)) + "\n")
	}
}

// usageCells formats the change in reserved CPU, memory and disk, such as "12% -> 93%".
func usageCells(before, after *api.Fill, gone string) (cells [3]string) {
	for i, arg := range [3][4]int64{
		{before.Held.CPU, before.Total.CPU, after.Held.CPU, after.Total.CPU},
		{before.Held.Memory, before.Total.Memory, after.Held.Memory, after.Total.Memory},
		{before.Held.Disk, before.Total.Disk, after.Held.Disk, after.Total.Disk},
	} {
		was, is := percent(arg[0], arg[1]), percent(arg[2], arg[3])
		switch {
		case gone != "":
			cells[i] = was + " -> -"
		case was == is:
			cells[i] = is
		default:
			cells[i] = was + " -> " + is
		}
	}
	return cells
}

// predictSimArgs provides shell completion for change types and their arguments.
func predictSimArgs(m *Meta) complete.Predictor {
	nodes, jobs, files := predictNodes(m), predictJobs(m), predictTaskFiles(m)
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
