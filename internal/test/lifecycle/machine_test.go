package lifecycle

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"cube/api"
	"cube/fsm"
	"cube/internal/model"
)

// machine is a simulated client node. It holds the actual status of its instances, which the servers learn about later,
// if at all.
type machine struct {
	id          string
	incarnation uint64
	up          bool // the agent is running
	cut         bool // it is disconnected
	asking      bool // its registration is in the log
	reporting   bool // its report is in the log
	telling     bool // its ready message is in the log
	cleaning    bool // it must stop old instances before it is ready
	memory      int64
	volumes     []api.NodeVolume
	instances   map[api.ID]*instance
}

// instance is a container and its client-side state.
type instance struct {
	status model.AllocationStatus
	told   uint64 // latest acknowledged sequence number
	task   *api.Task
	ports  []api.PortBinding
	kind   string // behavior of the image: good, bad (never healthy) or crash
	batch  bool
	stop   bool // it should stop
	left   bool // its allocation has ended or been deleted
}

func newMachine(id string, volumes []api.NodeVolume) *machine {
	return &machine{id: id, incarnation: 1, up: true, memory: 1000, volumes: volumes, instances: map[api.ID]*instance{}}
}

func (m *machine) connected() bool { return m.up && !m.cut }

// ids returns the IDs of all instances, sorted.
func (m *machine) ids() []api.ID { return slices.Sorted(maps.Keys(m.instances)) }

// live returns the IDs of all instances that have not ended.
func (m *machine) live() (out []api.ID) {
	for _, id := range m.ids() {
		if !m.instances[id].status.Phase.Terminal() {
			out = append(out, id)
		}
	}
	return out
}

// exchange runs one round of communication between an agent and the servers. It reads the current state, and its own
// messages go to the log.
func (w *world) exchange(m *machine) {
	if !m.connected() {
		return
	}
	s := w.m.Snapshot()
	n := s.Node(m.id)
	if n == nil || n.Incarnation != m.incarnation || n.Status == api.NodeDown || n.Resources.Memory != m.memory {
		w.registerNode(m)
		return
	}
	w.poll(m)
	w.report(m)
}

// registerNode registers the machine with its instances. As on real servers, instances that have ended or are unknown
// must stop before the node becomes ready.
func (w *world) registerNode(m *machine) {
	if m.asking {
		return
	}
	s := w.m.Snapshot()
	c := &fsm.RegisterNode{Ready: w.checkInventory(m, s),
		Node: &api.Node{ID: m.id, Name: m.id, Incarnation: m.incarnation,
			Address:   fmt.Sprintf("10.0.%s.%d", m.id[1:], m.incarnation%256),
			Resources: api.Resources{CPU: 1000, Memory: m.memory}, Volumes: m.volumes,
			Drivers: map[string]api.DriverInfo{"docker": {Detected: true, Healthy: true}}}}
	if known := s.Node(m.id); known != nil {
		c.SeenIndex = known.ModifyIndex
	}
	m.asking = true
	w.propose("node/"+m.id, c, func(_ fsm.Result, lost bool) {
		m.asking = false
		if lost {
			return
		}
		m.cleaning = !w.checkInventory(m, w.m.Snapshot())
		// The servers need a new report about every instance.
		if n := w.m.Snapshot().Node(m.id); n != nil && n.Disconnected() {
			for _, i := range m.instances {
				i.told = 0
			}
		}
	})
}

// checkInventory marks the instances that should stop, and reports whether there were none.
func (w *world) checkInventory(m *machine, s *fsm.Snapshot) (clean bool) {
	clean = true
	for _, id := range m.ids() {
		i := m.instances[id]
		row, ok := s.Row(id)
		switch {
		case !ok || row.Node != m.id || row.Phase.Terminal():
			i.left = true
			clean = clean && i.status.Phase.Terminal()
		case row.Desired == api.DesiredStop:
			i.stop = true
		}
	}
	return clean
}

func newInstance(s *fsm.Snapshot, row *model.AllocationRow, status model.AllocationStatus) *instance {
	j := s.JobVersion(row.Job, row.Version)
	task := j.Task(row.Task)
	kind, _, _ := strings.Cut(task.Image, "-")
	return &instance{status: status, task: task, ports: s.Ports(row.ID), kind: kind, batch: j.Type.Completes()}
}

// poll starts and stops instances to match the desired state.
func (w *world) poll(m *machine) {
	s := w.m.Snapshot()
	for row := range s.NodeRows(m.id) {
		i := m.instances[row.ID]
		if i == nil && row.Desired == api.DesiredRun && row.Phase == api.PhasePending {
			begun := newInstance(s, &row, model.AllocationStatus{ID: row.ID, Seq: 1, Phase: api.PhasePreparing})
			w.checkExclusive(m, row.ID, begun)
			w.checkOwnData(m, s.Job(row.Job), &row, begun.task)
			m.instances[row.ID] = begun
			continue
		}
		if i == nil && !row.Phase.Terminal() { // stopped before it started, or forgotten by the machine
			i = newInstance(s, &row,
				model.AllocationStatus{ID: row.ID, Seq: row.Seq, Restarts: row.Restarts,
					Phase: row.Phase, Health: row.Health})
			i.told, i.stop = row.Seq, true
			m.instances[row.ID] = i
		}
		if i != nil && row.Desired == api.DesiredStop {
			i.stop = true
		}
	}
	for _, id := range m.ids() {
		if row, ok := s.Row(id); !ok || row.Phase.Terminal() || row.Node != m.id {
			i := m.instances[id]
			i.left = true
			if i.status.Phase.Terminal() {
				delete(m.instances, id)
			}
		}
	}
}

// report sends status changes. It also sends a ready message when all old instances have stopped.
func (w *world) report(m *machine) {
	var news []model.AllocationStatus
	clean, told := true, !m.reporting
	for _, id := range m.ids() {
		i := m.instances[id]
		clean = clean && (!i.left || i.status.Phase.Terminal())
		if i.status.Seq > i.told && !i.left {
			news = append(news, i.status)
		}
	}
	if len(news) > 0 && !m.reporting {
		m.reporting = true
		w.propose("node/"+m.id, &fsm.UpdateStatuses{Reports: []fsm.NodeReport{{Node: m.id, Statuses: news}}},
			func(_ fsm.Result, lost bool) {
				m.reporting = false
				for _, st := range news {
					if i := m.instances[st.ID]; i != nil && !lost {
						i.told = max(i.told, st.Seq)
					}
				}
			})
	}
	if n := w.m.Snapshot().Node(m.id); clean && (told || len(news) == 0) &&
		n.Status == api.NodeInitializing && !m.telling {
		m.telling, m.cleaning = true, false
		w.propose("node/"+m.id, &fsm.NodeReady{Node: m.id, Incarnation: m.incarnation},
			func(fsm.Result, bool) { m.telling = false })
	}
}

// What can happen to an instance, in addition to the normal behavior of its image.
const (
	luckFail = iota
	luckUnhealthy
	luckRestart
	luckPort
	luckNothing // no progress
	luckGood    // normal behavior
)

// step moves an instance to its next status.
func (i *instance) step(luck int) {
	st := i.status
	switch {
	case st.Phase.Terminal() || luck == luckNothing:
		return
	case i.stop || i.left:
		st.Phase, st.Health = api.PhaseComplete, api.HealthUnknown
	case luck == luckFail:
		st.Phase = api.PhaseFailed
		st.Health = api.HealthUnknown
		st.Failure = model.FailureExit
		st.ExitCode = 1
	case luck == luckPort && st.Phase == api.PhasePreparing:
		st.Phase, st.Failure = api.PhaseFailed, model.FailurePortTaken
	case luck == luckRestart && st.Phase == api.PhaseRunning:
		st.Phase = api.PhasePreparing
		st.Health = api.HealthUnknown
		st.Failure = model.FailureExit
		st.Restarts++
	case st.Phase != api.PhaseRunning:
		st.Phase = api.PhaseRunning
		st.StartedAt++ // Its healthy_deadline counts from the first report that has a start time.
	case luck == luckUnhealthy:
		st.Health = api.HealthUnhealthy
	case i.kind == "crash":
		st.Phase = api.PhaseFailed
		st.Health = api.HealthUnknown
		st.Failure = model.FailureExit
		st.ExitCode = 1
	case i.kind != "bad" && i.batch:
		st.Phase, st.Health = api.PhaseComplete, api.HealthUnknown
	case i.kind != "bad": // A bad version runs, but never becomes healthy.
		st.Health = api.HealthHealthy
	}
	if st != i.status {
		st.Seq++
		i.status = st
	}
}

// evolve advances every instance on the machine by one step. The luck function chooses what happens to each.
func (m *machine) evolve(luck func() int) {
	for _, id := range m.live() {
		m.instances[id].step(luck())
	}
}

// reboot restarts all instances of the machine.
func (m *machine) reboot() {
	m.incarnation++
	for _, id := range m.live() {
		i := m.instances[id]
		i.status.Seq++
		i.status.Phase, i.status.Health = api.PhasePreparing, api.HealthUnknown
		i.status.Restarts++
	}
}
