package command

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"cube/api"
	"cube/command/cli"
	"cube/command/show"
)

// topData holds all the data displayed by 'cube top'. It is also used as the -json output.
type topData struct {
	Nodes     []*api.NodeView
	Jobs      []*api.JobSummary
	Instances []*api.Allocation `json:",omitempty"` // instances of the selected node or job
	Usage     *api.UsageReport  `json:",omitempty"` // resource usage for the visible jobs or instances
}

// topScope selects the node or job that cube top displays. The zero value selects the whole cluster.
type topScope struct {
	node string // node ID
	name string
	job  string
}

// usage returns the usage query for the instances in this scope.
func (p topScope) usage() api.UsageQuery {
	if p.job != "" {
		return api.UsageQuery{Jobs: []string{p.job}}
	}
	return api.UsageQuery{Nodes: []string{p.node}}
}

func (p topScope) isCluster() bool { return p == topScope{} }

// Sort orders.
const (
	byName   = "name"
	byCPU    = "cpu"
	byMemory = "memory"
)

type topRow struct {
	cells       []string
	key         string   // key identifies the row so that it stays selected when the table is re-sorted.
	target      topScope // scope to open on Enter; zero if there is none
	cpu, memory int64    // current usage, for sorting
}

type topTable struct {
	title   string
	columns []string
	state   int // index of the status column
	rows    []topRow
}

func (t *topTable) sort(order string) {
	slices.SortStableFunc(t.rows, func(a, b topRow) int {
		switch order {
		case byCPU:
			return cmp.Compare(b.cpu, a.cpu)
		case byMemory:
			return cmp.Compare(b.memory, a.memory)
		}
		return cmp.Compare(a.cells[0], b.cells[0])
	})
}

// lines renders the title, header and given rows, with a marker next to the selected row.
func (t *topTable) lines(s cli.Style, width, first, rows int, selected string) []string {
	plain := cli.NewTable(t.columns...)
	plain.Blank = show.UnknownValue
	plain.ColorColumn(t.state, s.State)
	for _, r := range t.rows {
		plain.Add(r.cells...)
	}
	rendered := plain.Render(s, max(0, width-2)) // The marker takes two columns.
	text := strings.Split(strings.TrimRight(rendered, "\n"), "\n")
	title := fmt.Sprintf("%s (%d)", cli.Printable(t.title), len(t.rows))
	if rows < len(t.rows) {
		title = fmt.Sprintf("%s (%d to %d of %d)", cli.Printable(t.title), first+1, first+rows, len(t.rows))
	}
	out := []string{s.Heading(title), "  " + text[0]}
	for i := first; i < min(first+rows, len(t.rows)); i++ {
		mark := "  "
		if t.rows[i].key == selected && selected != "" {
			mark = "> "
		}
		out = append(out, mark+text[1+i])
	}
	return out
}

// tables returns the tables to display for the given scope.
func (d *topData) tables(f cli.Format, p topScope, order string) []*topTable {
	used := show.Usage{}
	if d.Usage != nil {
		used = show.NewUsage(d.Usage)
	}
	var all []*topTable
	if p.isCluster() {
		all = []*topTable{d.nodeTable(f), d.jobTable(used)}
	} else {
		all = []*topTable{d.instanceTable(f, used, p)}
	}
	for _, t := range all {
		t.sort(order)
	}
	return all
}

func (d *topData) nodeTable(f cli.Format) *topTable {
	t := &topTable{title: "Nodes", state: 1, columns: []string{"Node", "Status", "CPU Used", "CPU Reserved",
		"Memory Used", "Memory Reserved", "Running", "Last Contact"}}
	for _, n := range d.Nodes {
		row := topRow{key: n.ID, target: topScope{node: n.ID, name: n.Name}}
		cpu, memory := show.UnknownValue, show.UnknownValue
		if n.Load != nil {
			row.cpu, row.memory = n.Load.CPU, n.Load.Memory
			cpu, memory = api.FormatCPU(n.Load.CPU), api.FormatMiB(n.Load.Memory)
		}
		status := nodeStatusOf(n)
		if n.Ineligible && n.Status == api.NodeReady {
			status = "ineligible"
		}
		row.cells = []string{n.Name, status, cpu, cli.CPUShare(n.Held.CPU, n.Resources.CPU), memory,
			cli.MiBShare(n.Held.Memory, n.Resources.Memory), strconv.Itoa(n.Running), f.Ago(n.LastContact)}
		t.rows = append(t.rows, row)
	}
	return t
}

func (d *topData) jobTable(used show.Usage) *topTable {
	sums := map[string]*show.UsageSum{}
	for _, i := range used.ByAlloc {
		s := sums[i.Job]
		if s == nil {
			s = &show.UsageSum{}
			sums[i.Job] = s
		}
		s.Measured++
		s.Used = s.Used.Add(api.Resources{CPU: i.CPU, Memory: i.Memory})
		s.Reserved = s.Reserved.Add(api.Resources{CPU: i.Reserved.CPU, Memory: i.Reserved.Memory})
	}
	t := &topTable{title: "Jobs", state: 2, columns: []string{"Job", "Type", "Status", "Running", "CPU", "Memory"}}
	for _, j := range d.Jobs {
		row := topRow{key: j.Name, target: topScope{job: j.Name}}
		cpu, memory := show.UnknownValue, show.UnknownValue
		if s := sums[j.Name]; s != nil {
			row.cpu, row.memory = s.Used.CPU, s.Used.Memory
			cpu, memory = cli.CPUShare(s.Used.CPU, s.Reserved.CPU), cli.MiBShare(s.Used.Memory, s.Reserved.Memory)
			if s.Measured < j.Counts.Running {
				cpu += fmt.Sprintf(" (%d of %d)", s.Measured, j.Counts.Running)
			}
		}
		row.cells = []string{j.Name, string(j.Type), j.Status, show.RunningOf(j), cpu, memory}
		t.rows = append(t.rows, row)
	}
	return t
}

func (d *topData) instanceTable(f cli.Format, used show.Usage, p topScope) *topTable {
	t := &topTable{title: "Instances of " + p.job, state: 3,
		columns: []string{"Instance", "ID", "Node", "Status", "Health", "CPU", "Memory", "Restarts", "Age", "Address"}}
	if p.job == "" {
		t.title = "Instances on " + p.name
	}
	// When listing a job's instances, the servers return each slot's current instance first.
	seen := map[api.SlotKey]bool{}
	for _, a := range d.Instances {
		currentInSlot := p.job != "" && !seen[a.SlotKey()]
		if a.Phase.Terminal() && !currentInSlot {
			continue
		}
		seen[a.SlotKey()] = true
		row := topRow{key: a.ID}
		if i := used.ByAlloc[a.ID]; i != nil {
			row.cpu, row.memory = i.CPU, i.Memory
		}
		row.cells = []string{a.Name, f.ID(a.ID), a.NodeName, show.StatusOf(a), show.HealthOf(a), used.CPU(a),
			used.Memory(a), strconv.Itoa(a.Restarts), f.Ago(a.CreatedAt), show.Addresses(a)}
		t.rows = append(t.rows, row)
	}
	return t
}

// summary returns the first line of the screen.
func (d *topData) summary() string {
	ready, running := 0, 0
	var held, total, used api.Resources
	for _, n := range d.Nodes {
		running += n.Running
		if n.Status != api.NodeReady || n.Unhealthy() {
			continue
		}
		ready++
		held, total = held.Add(n.Held), total.Add(n.Resources)
		if n.Load != nil {
			used = used.Add(api.Resources{CPU: n.Load.CPU, Memory: n.Load.Memory})
		}
	}
	return fmt.Sprintf("%d of %s ready, %s running in %s; CPU %s used, %s reserved; memory %s used, %s reserved",
		ready, cli.CountOf(len(d.Nodes), "node"), cli.CountOf(running, "instance"), cli.CountOf(len(d.Jobs), "job"),
		cli.CPUShare(used.CPU, total.CPU), api.FormatCPU(held.CPU), cli.MiBShare(used.Memory, total.Memory),
		api.FormatMiB(held.Memory))
}
