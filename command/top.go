package command

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"

	tea "charm.land/bubbletea/v2"

	"cube/api"
	"cube/command/cli"
	"cube/command/show"
)

func newTop(m *cli.Meta) *cli.Command {
	var o topOptions
	return &cli.Command{
		Meta: m, Name: "top",
		Namespaced: true,
		Synopsis:   "Show live resource usage for nodes and jobs",
		Description: `
Shows the CPU and memory usage of all nodes and jobs, updated every two seconds.

Keys: up and down (or k and j) select a row, Tab switches between the tables, Enter shows the instances of a node or
job, Esc goes back. n, c and m sort by name, CPU and memory. q quits.

-once, -json and -t print the current state and exit. They work without a terminal.`,
		Example: `
$ cube top
$ cube top -once -sort memory
$ cube top -job web`,
		Flags: o.declare,
		Run: func(ctx context.Context, s *cli.Session, _ []string) error {
			if err := o.check(); err != nil {
				return err
			}
			cluster, err := s.Cluster()
			if err != nil {
				return err
			}
			o.job, err = findJob(ctx, s, o.job)
			if err != nil {
				return err
			}
			scope, err := o.scope(ctx, cluster)
			if err != nil {
				return err
			}
			if o.once || o.read.JSON || o.read.Parsed != nil {
				return topOnce(ctx, s, cluster, &o, scope)
			}
			if !s.IsTerminal() {
				return cli.Failed(errors.New("standard output is not a terminal. Use -once instead"),
					"starting the live view")
			}
			return watchTop(ctx, s, newTopModel(ctx, s, cluster, scope, o.order))
		},
	}
}

// topOptions holds the flags for 'cube top'.
type topOptions struct {
	once      bool
	order     string
	node, job string
	read      cli.ReadFlags
}

func (o *topOptions) declare(f *flag.FlagSet) {
	f.BoolVar(&o.once, "once", false, "Print the current state as plain text and exit.")
	f.StringVar(&o.order, "sort", byName, "Sort by this `column`: name, cpu or memory.")
	f.StringVar(&o.node, "node", "", "Show the instances on this `node`.")
	f.StringVar(&o.job, "job", "", "Show instances for this `job`.")
	o.read.DeclareData(f)
}

func (o *topOptions) check() error {
	switch {
	case !slices.Contains([]string{byName, byCPU, byMemory}, o.order):
		return fmt.Errorf("invalid -sort %.40q: must be name, cpu or memory", o.order)
	case o.node != "" && o.job != "":
		return errors.New("-node cannot be combined with -job")
	}
	return o.read.Check()
}

// scope returns the initial view selected by the flags. It fails if the node or job doesn't exist.
func (o *topOptions) scope(ctx context.Context, cluster api.Cluster) (topScope, error) {
	switch {
	case o.job != "":
		matches, _, err := cluster.ListJobs(ctx, api.Query{Prefix: o.job})
		if err == nil && !slices.ContainsFunc(matches, func(j *api.JobSummary) bool { return j.Name == o.job }) {
			err = api.Errorf(api.CodeNotFound, "job %.80q not found", o.job)
		}
		if err != nil {
			return topScope{}, cli.Failed(err, "reading job %q", o.job)
		}
		return topScope{job: o.job}, nil
	case o.node != "":
		id, err := cli.ResolveNode(ctx, cluster, o.node)
		if err != nil {
			return topScope{}, cli.Failed(err, "reading node %q", o.node)
		}
		n, _, err := cluster.Node(ctx, id, api.Query{})
		if err != nil {
			return topScope{}, cli.Failed(err, "reading node %q", o.node)
		}
		return topScope{node: n.ID, name: n.Name}, nil
	}
	return topScope{}, nil
}

// topOnce prints the current state.
func topOnce(ctx context.Context, s *cli.Session, cluster api.Cluster, o *topOptions, scope topScope) error {
	var d topData
	var err error
	d.Nodes, _, err = cluster.ListNodes(ctx, api.Query{})
	if err != nil {
		return cli.Failed(err, "listing nodes")
	}
	d.Jobs, _, err = cluster.ListJobs(ctx, api.Query{})
	if err != nil {
		return cli.Failed(err, "listing jobs")
	}
	d.Jobs = s.JobsInNamespace(d.Jobs)
	var q api.UsageQuery
	switch {
	case scope.isCluster():
		for _, j := range d.Jobs {
			q.Jobs = append(q.Jobs, j.Name)
		}
	default:
		d.Instances, _, err = instancesIn(ctx, cluster, scope, 0)
		if err != nil {
			return cli.Failed(err, "listing instances for %q", scope.job+scope.name)
		}
		q = scope.usage()
	}
	if len(q.Jobs)+len(q.Nodes) > 0 {
		d.Usage = show.ReadUsage(ctx, cluster, q).UsageReport
	}
	if done, err := o.read.Emit(s, &d); done {
		return err
	}
	s.Print(d.summary() + "\n")
	for _, t := range d.tables(cli.Format{Now: s.Now()}, scope, o.order) {
		s.Print("\n" + strings.Join(t.lines(s.Style, 0, 0, len(t.rows), ""), "\n") + "\n")
	}
	for _, note := range (show.Usage{UsageReport: d.Usage}).Notes() {
		s.Print(note + "\n")
	}
	return nil
}

// instancesIn runs a blocking query for the instances in the given scope (a node or a job).
func instancesIn(ctx context.Context, cluster api.Cluster, p topScope, index uint64) ([]*api.Allocation,
	uint64, error) {
	read, id := cluster.NodeAllocations, p.node
	if p.job != "" {
		read, id = cluster.JobAllocations, p.job
	}
	all, meta, err := read(ctx, id, api.Query{Index: index})
	return all, meta.Index, err
}

// watchTop shows the live view until the user quits.
func watchTop(ctx context.Context, s *cli.Session, model *topModel) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	model.ctx = ctx
	environment := s.Environ()
	if !s.Style.Colors {
		environment = append(environment, "NO_COLOR=1")
	}
	program := tea.NewProgram(model, tea.WithContext(ctx), tea.WithInput(s.Stdin),
		tea.WithOutput(cli.FileOf(s.Stdout)), tea.WithEnvironment(environment), tea.WithoutSignalHandler())
	_, err := program.Run()
	cancel()
	model.reading.close()
	if err != nil && ctx.Err() == nil {
		return cli.Failed(err, "starting the live view")
	}
	return nil
}
