package command

import (
	"context"
	"strings"
	"sync"
	"time"

	tea "charm.land/bubbletea/v2"
	"github.com/charmbracelet/x/ansi"

	"cube/api"
	"cube/command/cli"
	"cube/command/show"
	"cube/internal/lib/signal"
)

const (
	// measureInterval is the time between measurements.
	measureInterval = 2 * time.Second
	// minReadInterval rate-limits blocking queries when the data changes constantly.
	minReadInterval = 500 * time.Millisecond
)

// topModel is the bubbletea model for cube top. Its methods are called from a single goroutine. API requests run as
// background commands and deliver their results as messages.
type topModel struct {
	*cli.Session
	ctx     context.Context // canceled when the program exits
	cluster api.Cluster
	reading readers

	data          topData
	scope         topScope
	generation    int // generation is incremented whenever the scope changes so that stale results can be discarded.
	order         string
	table         int       // index of the active table
	selected      [3]string // key of the selected row in the node, job and instance tables
	width, height int
	lastError     string // error from the last request, shown in the footer
}

// readers tracks background requests. A request is only counted once it starts, because bubbletea may discard commands
// without running them.
type readers struct {
	mu     sync.Mutex // guards closed
	closed bool
	group  sync.WaitGroup
}

func (r *readers) begin() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.closed {
		r.group.Add(1)
	}
	return !r.closed
}

// close prevents new requests from starting and waits for in-flight requests to finish.
func (r *readers) close() {
	r.mu.Lock()
	r.closed = true
	r.mu.Unlock()
	r.group.Wait()
}

func newTopModel(ctx context.Context, s *cli.Session, cluster api.Cluster, p topScope, order string) *topModel {
	m := &topModel{Session: s, ctx: ctx, cluster: cluster, scope: p, order: order}
	m.width, m.height, _ = s.Size()
	return m
}

// These messages carry the results of background requests.
type (
	nodesRead struct {
		nodes []*api.NodeView
		index uint64
		err   error
	}
	jobsRead struct {
		jobs  []*api.JobSummary
		index uint64
		err   error
	}
	instancesRead struct {
		instances  []*api.Allocation
		index      uint64
		generation int
		err        error
	}
	// usageRead carries node load and instance usage.
	usageRead struct {
		loads      map[string]*api.NodeView // by ID
		usage      *api.UsageReport
		generation int
		repeat     bool // measure again after measureInterval
	}
	measureNow struct{}
)

// Init implements tea.Model.
func (m *topModel) Init() tea.Cmd {
	return tea.Batch(m.readNodes(0, 0), m.readJobs(0, 0), m.readInstances(0, 0),
		m.sendAfter(minReadInterval, measureNow{}))
}

// inBackground returns a command that calls the given function after a delay. The program waits for the call to finish
// before exiting.
func (m *topModel) inBackground(after time.Duration, read func(ctx context.Context) tea.Msg) tea.Cmd {
	return func() tea.Msg {
		if !m.reading.begin() {
			return nil
		}
		defer m.reading.group.Done()
		if !signal.Pause(m.ctx, after) {
			return nil
		}
		return read(m.ctx)
	}
}

func (m *topModel) sendAfter(after time.Duration, msg tea.Msg) tea.Cmd {
	return m.inBackground(after, func(context.Context) tea.Msg { return msg })
}

func (m *topModel) readNodes(after time.Duration, index uint64) tea.Cmd {
	return m.inBackground(after, func(ctx context.Context) tea.Msg {
		nodes, meta, err := m.cluster.ListNodes(ctx, api.Query{Index: index})
		return nodesRead{nodes, meta.Index, err}
	})
}

func (m *topModel) readJobs(after time.Duration, index uint64) tea.Cmd {
	return m.inBackground(after, func(ctx context.Context) tea.Msg {
		jobs, meta, err := m.cluster.ListJobs(ctx, api.Query{Index: index})
		return jobsRead{m.JobsInNamespace(jobs), meta.Index, err}
	})
}

func (m *topModel) readInstances(after time.Duration, index uint64) tea.Cmd {
	scope, generation := m.scope, m.generation
	if scope.isCluster() {
		return nil
	}
	return m.inBackground(after, func(ctx context.Context) tea.Msg {
		all, next, err := instancesIn(ctx, m.cluster, scope, index)
		return instancesRead{all, next, generation, err}
	})
}

// measure fetches resource usage for everything currently on screen.
func (m *topModel) measure(again bool) tea.Cmd {
	var nodes []string
	var q api.UsageQuery
	if m.scope.isCluster() {
		nodes, q.Jobs = m.visible()
	} else {
		q = m.scope.usage()
	}
	generation := m.generation
	return m.inBackground(0, func(ctx context.Context) tea.Msg {
		f := usageRead{loads: map[string]*api.NodeView{}, generation: generation, repeat: again}
		for _, id := range nodes {
			if n, _, err := m.cluster.Node(ctx, id, api.Query{}); err == nil {
				f.loads[n.ID] = n
			}
		}
		if len(q.Jobs)+len(q.Nodes) > 0 {
			f.usage = show.ReadUsage(ctx, m.cluster, q).UsageReport
		}
		return f
	})
}

// Update implements tea.Model.
func (m *topModel) Update(msg tea.Msg) (tea.Model, tea.Cmd) {
	switch msg := msg.(type) {
	case tea.WindowSizeMsg:
		m.width, m.height = msg.Width, msg.Height
	case tea.KeyPressMsg:
		return m, m.handleKey(msg.String())
	case nodesRead:
		if m.failed(msg.err) {
			return m, m.readNodes(measureInterval, 0)
		}
		m.data.Nodes = msg.nodes
		return m, m.readNodes(minReadInterval, msg.index)
	case jobsRead:
		if m.failed(msg.err) {
			return m, m.readJobs(measureInterval, 0)
		}
		m.data.Jobs = msg.jobs
		return m, m.readJobs(minReadInterval, msg.index)
	case instancesRead:
		switch {
		case msg.generation != m.generation:
			return m, nil
		case m.failed(msg.err):
			return m, m.readInstances(measureInterval, 0)
		}
		m.data.Instances = msg.instances
		return m, m.readInstances(minReadInterval, msg.index)
	case measureNow:
		return m, m.measure(true)
	case usageRead:
		m.updateUsage(msg)
		if msg.repeat {
			return m, m.sendAfter(measureInterval, measureNow{})
		}
	}
	return m, nil
}

// failed records err for display and reports whether it is non-nil.
func (m *topModel) failed(err error) bool {
	m.lastError = ""
	if err != nil {
		m.lastError = err.Error()
		if api.IsOutage(err) {
			m.lastError = "Servers unreachable, retrying: " + m.lastError
		}
	}
	return err != nil
}

func (m *topModel) updateUsage(f usageRead) {
	for i, n := range m.data.Nodes {
		if fresh := f.loads[n.ID]; fresh != nil {
			m.data.Nodes[i] = fresh
		}
	}
	if f.generation == m.generation {
		m.data.Usage = f.usage
	}
}

// handleKey handles a key press.
func (m *topModel) handleKey(k string) tea.Cmd {
	switch k {
	case "q", "ctrl+c":
		return tea.Quit
	case "n":
		m.order = byName
	case "c":
		m.order = byCPU
	case "m":
		m.order = byMemory
	case "tab":
		m.table = (m.table + 1) % len(m.tables())
	case "up", "k":
		m.moveSelection(-1)
	case "down", "j":
		m.moveSelection(1)
	case "enter":
		t := m.tables()[m.table]
		if i := m.selectedRow(t, m.table); i >= 0 && !t.rows[i].target.isCluster() {
			return m.enter(t.rows[i].target)
		}
	case "esc", "backspace", "left":
		if !m.scope.isCluster() {
			return m.enter(topScope{})
		}
	}
	return nil
}

// enter switches to another scope. When returning to the overview, it focuses the table that the user came from.
func (m *topModel) enter(p topScope) tea.Cmd {
	m.table = 0
	if p.isCluster() && m.scope.job != "" {
		m.table = 1 // the job table
	}
	m.scope = p
	m.data.Usage = nil
	m.data.Instances = nil
	m.selected[instanceTableIndex] = ""
	m.generation++
	return tea.Batch(m.readInstances(0, 0), m.measure(false))
}

func (m *topModel) tables() []*topTable {
	return m.data.tables(cli.Format{Now: m.Now()}, m.scope, m.order)
}

// instanceTableIndex is the instance table's index in topModel.selected.
const instanceTableIndex = 2

func (m *topModel) selectionIndex(table int) int {
	if m.scope.isCluster() {
		return table
	}
	return instanceTableIndex
}

// selectedRow returns the index of the selected row in t, or -1 if t is empty.
func (m *topModel) selectedRow(t *topTable, table int) int {
	for i, r := range t.rows {
		if r.key == m.selected[m.selectionIndex(table)] {
			return i
		}
	}
	return min(0, len(t.rows)-1)
}

// moveSelection moves the selection by the given number of rows.
func (m *topModel) moveSelection(by int) {
	t := m.tables()[m.table]
	if i := m.selectedRow(t, m.table); i >= 0 {
		next := max(0, min(len(t.rows)-1, i+by))
		m.selected[m.selectionIndex(m.table)] = t.rows[next].key
	}
}

// topFrame is the number of lines reserved for the summary, a blank line and the list of keyboard shortcuts.
const topFrame = 3

// span is the visible part of a table.
type span struct{ first, rows int }

// layout divides the screen among the tables, leaving room for each table's title, header and blank line.
func (m *topModel) layout(tables []*topTable) []span {
	available := m.height - topFrame - 3*len(tables)
	spans := make([]span, len(tables))
	for i, t := range tables {
		share := max(1, available/(len(tables)-i))
		if i == 0 && len(tables) > 1 {
			share = max(share, available-len(tables[1].rows)) // take any space that the other table doesn't need
		}
		s := span{rows: min(len(t.rows), share)}
		available -= s.rows
		if selected := m.selectedRow(t, i); selected >= s.rows {
			s.first = selected - s.rows + 1
		}
		spans[i] = s
	}
	return spans
}

// visible returns the nodes and jobs on the screen.
func (m *topModel) visible() (nodes, jobs []string) {
	tables := m.tables()
	for i, s := range m.layout(tables) {
		for _, r := range tables[i].rows[s.first : s.first+s.rows] {
			if r.target.job != "" {
				jobs = append(jobs, r.target.job)
			} else {
				nodes = append(nodes, r.target.node)
			}
		}
	}
	return nodes, jobs
}

// View implements tea.Model.
func (m *topModel) View() tea.View {
	v := tea.NewView(strings.Join(m.screen(), "\n"))
	v.AltScreen = true
	return v
}

// screen renders the current view as a list of lines.
func (m *topModel) screen() []string {
	lines := []string{m.data.summary(), ""}
	tables := m.tables()
	for i, s := range m.layout(tables) {
		selected := ""
		if at := m.selectedRow(tables[i], i); i == m.table && at >= 0 {
			selected = tables[i].rows[at].key
		}
		lines = append(lines, tables[i].lines(m.Style, m.width, s.first, s.rows, selected)...)
		lines = append(lines, "")
	}
	foot := "q quit  Enter show instances  Esc back  Tab next table  n c m sort by name, CPU, memory (now: " +
		m.order + ")"
	if m.lastError != "" {
		foot = cli.Printable(m.lastError)
	}
	for len(lines) < m.height-1 {
		lines = append(lines, "")
	}
	aboveFoot := max(0, min(len(lines), m.height-1))
	lines = append(lines[:aboveFoot], foot)
	for i := range lines {
		lines[i] = ansi.Truncate(lines[i], m.width, "…")
	}
	return lines
}
