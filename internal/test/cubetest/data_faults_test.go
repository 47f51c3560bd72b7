package cubetest

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/client"
	"cube/client/driver"
	"cube/client/storage/volumestore"
	"cube/internal/test/memnet"
)

// fault is what is wrong with a machine.
type fault string

const (
	crashed    fault = "has lost its agent, but its programs run"
	cutOff     fault = "is cut off, but its programs run"
	poweredOff fault = "is powered off"
	diskLost   fault = "is off, and has lost its disk"
	removed    fault = "is no member of the cluster"
)

func (o *operator) addServer(name, ip string, expect int) *Agent {
	s := o.agent(o.dir, name, ip)
	o.enableServer(s, expect)
	s.cfg.Server.Faults.Restic = resticTwin{}
	o.Servers = append(o.Servers, s)
	return s
}

// start starts the agents, and gives the cluster its stores.
func (o *operator) start() {
	o.Cluster.start()
	o.Servers[0].check(os.MkdirAll(o.store(), 0o700))
	stores := append([]api.BackupStore{{To: o.store(), Every: "24h", Keep: new(3)}}, o.moreStores...)
	settings := api.Settings{Backups: stores}
	if o.pager != nil {
		settings.Webhooks = opsWebhook()
	}
	o.Leader().Configure(settings)
}

func (o *operator) store() string { return filepath.Join(o.dir, "store") }

func (o *operator) addMachine(name, ip string) {
	m := o.agent(o.disks(), name, ip)
	m.enableClient()
	if slices.Contains(o.hosts, name) {
		dir := filepath.Join(o.disks(), name+"-srv")
		if o.shared {
			dir = filepath.Join(o.disks(), "nfs")
			m.check(os.MkdirAll(filepath.Join(dir, "exported"), 0o700)) // An empty one would count as unmounted.
		}
		m.check(os.MkdirAll(dir, 0o700))
		m.cfg.Client.Volumes = []volumestore.Block{{Name: "db-data", Path: dir, Shared: o.shared,
			Namespaces: []string{o.namespace}}}
	}
	customize := m.cfg.Client.Customize
	m.cfg.Client.Customize = func(c *client.Config) {
		customize(c)
		c.Restic = resticTwin{&o.awayStore}
	}
	m.cfg.Client.Drivers = func(owner driver.Owner) ([]driver.Driver, error) {
		d := programDriver{m.Engine.Driver(owner), o.programs, name, filepath.Join(o.disks(), name+"-root"), o.postgres}
		if o.compose {
			return []driver.Driver{dockerTwin{d}}, nil
		}
		return []driver.Driver{d}, nil
	}
	o.Clients = append(o.Clients, m)
}

// disks returns the directory that has the machines' data directories.
func (o *operator) disks() string { return filepath.Join(o.dir, "machines") }

func (a *Agent) nodeID() string {
	id, _ := os.ReadFile(filepath.Join(a.cfg.DataDir, "client", "node-id")) // The disk may be lost.
	if len(id) == 0 {
		return a.Name
	}
	return strings.TrimSpace(string(id))
}

// isOff reports whether a node can't run anything: its machine is off, or has become another node.
func (o *operator) isOff(node string) bool {
	m := o.named(node)
	return o.faults[m] == "" || o.faults[m] == poweredOff || o.faults[m] == diskLost
}

func (o *operator) accidents() []action {
	strike := func(f fault) func(*app) {
		return func(a *app) {
			if m := o.machine(a); o.faults[m] == "" {
				o.strike(m, f)
			}
		}
	}
	return []action{
		{2, strike(crashed)},
		{3, strike(cutOff)},
		{3, strike(poweredOff)},
		{1, strike(diskLost)},
		{10, func(*app) {
			if i := slices.IndexFunc(o.Clients, func(m *Agent) bool { return o.faults[m] != "" }); i >= 0 {
				o.repair(o.Clients[i])
			}
		}},
		{2, func(a *app) {
			if m := o.machine(a); o.faults[m] == "" {
				o.rejoin(m)
			}
		}},
		{2, o.wipeVolume},
		{6, o.loseMachineForGood},
		{3, o.rollBackDisk},
		{2, func(*app) { o.crashLeader() }},
		{5, func(*app) { o.rebuildServers() }},
	}
}

func (o *operator) strike(m *Agent, f fault) {
	o.tell("FAULT: %s %s", m.Name, f)
	o.faults[m] = f
	switch f {
	case cutOff:
		o.partition()
	case crashed:
		o.Net.Crash(m.IP, memnet.Reset)
		_ = m.Stop() // Errors are expected while it is disconnected.
	default:
		o.Net.Crash(m.IP, memnet.Blackhole)
		_ = m.Stop()
		m.Engine.Crash()
		m.boots++
	}
	if f == diskLost {
		o.programs.mu.Lock() // A program may be in the middle of its last write.
		o.destroy(rowsBelow(m.cfg.DataDir))
		o.programs.mu.Unlock()
		m.Wipe()
		o.lostRecords = o.lostRecords || slices.Contains(o.hosts, m.Name)
	}
}

func (o *operator) partition() {
	var groups [][]string
	for m, f := range o.faults {
		if f == cutOff {
			groups = append(groups, []string{m.IP})
		}
	}
	o.Net.Partition(groups...)
}

// repair ends a machine's fault. If the servers don't take it back, it joins as a new node.
func (o *operator) repair(m *Agent) {
	o.tell("%s is repaired", m.Name)
	delete(o.faults, m)
	o.partition()
	m.Engine.Recover()
	if !m.Running() {
		m.Return()
	}
	if !o.awaitNode(m) {
		o.rejoin(m)
	}
}

func (o *operator) rejoin(m *Agent) {
	o.tell("%s joins again with -new-identity", m.Name)
	_ = m.Stop() // It may have been refused.
	m.cfg.Client.NewIdentity = true
	m.Start()
	m.cfg.Client.NewIdentity = false
	if !o.awaitNode(m) {
		o.fail("can't rejoin: %s", m.Name)
	}
}

func (o *operator) awaitNode(m *Agent) (connected bool) {
	for range 20 {
		o.pause(3)
		nodes, _, _ := o.Up().ListNodes(o.t.Context(), api.Query{}) // There may be no leader yet.
		id := m.nodeID()
		if slices.ContainsFunc(nodes, func(n *api.NodeView) bool { return n.ID == id && n.Connected }) {
			o.machines[id] = m
			return true
		}
	}
	return false
}

// wipeVolume empties a volume behind Cube's back. Its program crashes.
func (o *operator) wipeVolume(a *app) {
	writers := o.programs.find(func(p *program) bool {
		return p.dataset.app == a.name && p.dataset.path == "/data" && !p.place.scratch && !p.left
	})
	o.pause(15) // A node takes some seconds to notice a volume's first file.
	if len(writers) == 0 || !writers[0].driver.Alive(writers[0].handle) {
		return
	}
	p := writers[0]
	m := o.named(p.place.machine)
	if !m.Running() || (o.shared && p.place.name == "db-data") { // No node watches a shared directory.
		return
	}
	o.tell("FAULT: %s is wiped", p.place)
	o.wiped = append(o.wiped, p.place.name)
	o.programs.mu.Lock()
	o.destroy(rowsBelow(p.dir.Name()))
	entries, err := fs.ReadDir(p.dir.FS(), ".")
	m.check(err)
	for _, entry := range entries {
		m.check(p.dir.RemoveAll(entry.Name()))
	}
	for _, t := range o.find(func(t dataset) bool { return t.place == p.place }) {
		o.update(t.datasetKey, func(t *dataset) { t.wiped, t.backedUp = true, a.backup && a.settled && !a.unasked })
	}
	m.Engine.Kill(p.handle.Key.Allocation, driver.Exit{Code: 1})
	o.programs.mu.Unlock()
}

// readReports looks whether Cube has reported the volumes that were wiped.
func (o *operator) readReports() {
	for _, t := range o.find(func(t dataset) bool { return t.wiped && !t.reported }) {
		if strings.Contains(o.cube("status").out, t.name+": Volume was emptied") ||
			emptySize.MatchString(o.cube("volume status "+t.name).out) { // Nothing has tried to start on it yet.
			o.update(t.datasetKey, func(t *dataset) { t.reported = true })
		}
	}
}

func (o *operator) crashLeader() {
	o.tell("FAULT: the leader crashes and returns")
	leader := o.Leader()
	leader.Crash()
	o.pause(5)
	leader.Return()
	o.Leader()
	o.reconnect()
}

func (o *operator) rebuildServers() {
	o.restoreOnNewServer()
	o.resumeCluster()
}

// restoreOnNewServer replaces all servers with a new one, which gets the latest snapshot.
func (o *operator) restoreOnNewServer() {
	o.excuseReleasedCopies()
	o.tell("FAULT: all servers are lost")
	for _, s := range o.Servers {
		s.Crash()
	}
	o.Servers = nil
	if o.pager != nil {
		o.pager.forgetSince(o.saved.at)
	}
	s := o.addServer(fmt.Sprint("s", time.Now().Unix()), "10.0.0.1", 1)
	s.cfg.Server.AfterApply = nil // Its log is unrelated to that of the lost servers.
	s.Return()
	o.Leader()
	o.pause(2)
	o.excuseForgottenEdits()
	line := fmt.Sprintf("operator backup restore -hold -recovery-key %s/key %s", o.dir, o.snapshotFile())
	if s := o.enter(line); s.refused() {
		o.fail("can't rebuild the servers: %s", s.err)
	}
	o.reconnect()
}

// snapshotFacts is what was true when a snapshot was saved.
type snapshotFacts struct {
	files  map[*app]taskFile
	places map[datasetKey]place
	rows   map[datasetKey][]string
	at     time.Time
}

func (o *operator) factsNow() snapshotFacts {
	f := snapshotFacts{map[*app]taskFile{}, map[datasetKey]place{}, map[datasetKey][]string{},
		time.Now()}
	for _, a := range o.apps {
		f.files[a] = a.taskFile
	}
	for _, t := range o.find(func(dataset) bool { return true }) {
		f.places[t.datasetKey] = t.place
		f.rows[t.datasetKey] = t.rows
	}
	return f
}

// resumeCluster confirms the restore. It does as Cube says, and switches off the absent machines, so nothing excuses a
// second writer.
func (o *operator) resumeCluster() {
	for _, m := range o.Clients {
		if f := o.faults[m]; f == cutOff || f == crashed {
			o.strike(m, poweredOff)
			o.partition()
		}
	}
	o.excuseAbsentCopies()
	if s := o.enter("operator resume"); s.code != 0 {
		o.fail("can't resume: %s", s.err)
	}
	o.pause(15)
	o.observe()
}

// excuseAbsentCopies models what the operator confirms: an absent machine may have newer data, and a volume that the
// snapshot's job doesn't use is only kept.
func (o *operator) excuseAbsentCopies() {
	copies := o.find(func(dataset) bool { return true })
	for _, p := range o.programs.find(func(*program) bool { return true }) {
		copies = append(copies, dataset{datasetKey: p.dataset, place: p.place})
	}
	for _, t := range copies {
		m, then := o.named(t.machine), o.saved.places[t.datasetKey]
		if first := o.saved.rows[t.datasetKey]; t.rows != nil && first != nil && t.rows[0] != first[0] {
			o.update(t.datasetKey, func(t *dataset) { t.stranded = true }) // It has started over since.
		}
		moved := t.place != then || t.arrived.After(o.saved.at) // If it has come back, it is a new copy too.
		same := func(other dataset) bool { return other.datasetKey == t.datasetKey }
		destroyed := moved && o.isDestroyed(t)
		if destroyed {
			o.update(t.datasetKey, func(t *dataset) { t.misplaced = true })
		}
		if moved && (o.faults[m] != "" || destroyed || o.hasReachedAbsentMachine(t)) {
			o.applyLimit(absentCopy, same)
		} else if t.name != then.name {
			o.applyLimit(forgottenEdit, same)
		}
	}
}

// hasReachedAbsentMachine reports whether a move has taken the dataset to a machine that failed before it served it.
func (o *operator) hasReachedAbsentMachine(t dataset) bool {
	return len(t.rows) > 0 && slices.ContainsFunc(o.Clients, func(m *Agent) bool {
		return o.faults[m] != "" && slices.Contains(slices.Concat(rowsBelow(m.cfg.DataDir)...), t.rows[len(t.rows)-1])
	})
}

// excuseReleasedCopies models a limit of the promise: only the servers know which of two copies was released.
func (o *operator) excuseReleasedCopies() {
	o.applyLimit(releasedCopy, func(t dataset) bool {
		return slices.ContainsFunc(o.consented, func(c *consent) bool {
			givenUp := c.kind == "released" || c.kind == "deleted" // A deletion also releases the volume.
			return givenUp && c.volume == t.name && !c.revoked && !c.given.Before(o.saved.at)
		})
	})
}

// excuseForgottenEdits models a limit of the promise: new servers run the jobs of the snapshot. They can't know that a
// later version had other mounts or backups.
func (o *operator) excuseForgottenEdits() {
	for a, then := range o.saved.files {
		remounted := then.job != a.job || then.source != a.source || then.destination != a.destination ||
			then.inner != a.inner
		o.applyLimit(forgottenEdit, func(t dataset) bool {
			return t.app == a.name && (remounted || t.slot >= then.count || then.count > a.count)
		})
		a.taskFile = then
	}
}

// reconnect waits for the working machines. Those that the servers don't know join again.
func (o *operator) reconnect() {
	for _, m := range o.Clients {
		if o.faults[m] == "" && !o.awaitNode(m) {
			o.rejoin(m)
		}
	}
}
