package volumes

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/model"
	"cube/internal/protocol/address"
)

// probeTimeout is how long a machine has to answer a connection attempt. It allows for two lost packets.
const probeTimeout = 4 * time.Second

// Inspect implements replica.Inspector.
func (s *Service) Inspect(ctx context.Context, suspected []api.Loss, c api.Consent) (losses []api.Loss) {
	snapshot := s.replica.Snapshot()
	suspected = slices.Clone(suspected)
	disproved := make([]bool, len(suspected))
	var probes sync.WaitGroup // Each machine that is off takes probeTimeout.
	for i := range suspected {
		l := &suspected[i]
		l.Message = wording.Loss(l)
		l.Data.Backups = nil // Not every caller may see the stores.
		l.Data.Rehearsals = api.Rehearsals{}
		switch l.Kind {
		case api.LossSecondWriter:
			probes.Go(func() { disproved[i] = !s.mayStillWrite(ctx, snapshot, l, c) })
		case api.LossCovered:
			probes.Go(func() { disproved[i] = s.coversNothing(ctx, l) && !s.awaitsRestore(ctx, snapshot, &l.Data) })
		case api.LossUnmounted, api.LossRemounted, api.LossSubpath, api.LossRenamed, api.LossTakenOver:
			probes.Go(func() {
				disproved[i] = s.onlyHasSeed(ctx, snapshot, &l.Data) || s.emptyPerInstance(ctx, snapshot, &l.Data)
			})
		}
	}
	probes.Wait()
	for i, l := range suspected {
		if !disproved[i] {
			losses = append(losses, l)
		}
	}
	return losses
}

// awaitsRestore reports whether a volume has lost its files, and has backups that can bring them back.
func (s *Service) awaitsRestore(ctx context.Context, snapshot *fsm.Snapshot, d *api.VolumeData) bool {
	n := snapshot.Node(d.NodeID)
	if n == nil || len(snapshot.VolumeBackups(d.NodeID, d.Volume)) == 0 {
		return false
	}
	if v := n.Volume(d.Volume); v == nil || !v.Filled {
		return false
	}
	a, err := s.askAboutSeed(ctx, n, d.Volume, model.SeedQuery{}) // The node's report may be some seconds old.
	if n.Volume(d.Volume).Empty {
		return true
	}
	return err == nil && a.Empty
}

// coversNothing judges an api.LossCovered.
func (s *Service) coversNothing(ctx context.Context, l *api.Loss) bool {
	ctx, cancel := context.WithTimeout(ctx, registerWait)
	defer cancel()
	w, err := s.dispatcher.WorkerOf(l.Data.NodeID)
	if err != nil || l.Data.Lost || l.HostPath != "" {
		return false
	}
	found, err := w.Volume(ctx, model.VolumeChange{Step: model.VolumeLook, Name: l.Data.Volume, Subpath: l.Subpath})
	if err != nil || found.HasFiles {
		return false
	}
	return l.Given || !found.IsFile
}

// emptyPerInstance reports whether a volume with PerInstance is empty right now. Many programs never write to
// their VOLUME.
func (s *Service) emptyPerInstance(ctx context.Context, snapshot *fsm.Snapshot, d *api.VolumeData) bool {
	n, j := snapshot.Node(d.NodeID), snapshot.Job(d.Job).ForSlot(snapshot.OwnVolume(d.Volume).Slot)
	perInstance := func(t *api.Task) bool {
		return slices.ContainsFunc(t.Volumes, func(r api.VolumeRequest) bool {
			return r.Source == d.Volume && r.PerInstance && r.Backup == nil
		})
	}
	if n == nil || j == nil || !slices.ContainsFunc(j.Tasks, perInstance) {
		return false
	}
	a, err := s.askAboutSeed(ctx, n, d.Volume, model.SeedQuery{})
	return err == nil && a.Empty
}

// mayStillWrite judges an api.LossSecondWriter. If the machine is evidently on, it changes l to say so.
func (s *Service) mayStillWrite(ctx context.Context, snapshot *fsm.Snapshot, l *api.Loss, c api.Consent) bool {
	n := snapshot.Node(l.Data.NodeID)
	if n == nil { // A removed node has no address, and its key is revoked.
		return !c.SaysOff(l.Data.NodeID, l.Data.NodeName)
	}
	var neighbors []*api.Node // other agents that answer at the same address
	for o := range snapshot.Nodes() {
		if o == n {
			continue
		}
		sameAddress := o.Address == n.Address && o.ExternalAddress() == n.ExternalAddress()
		if sameAddress && s.dispatcher.Reaches(o) {
			neighbors = append(neighbors, o)
		}
	}
	_, connected := s.dispatcher.SessionServer(l.Data.NodeID)
	sign := ""
	switch {
	case connected:
		sign = "its agent is connected, but can't stop instances now"
	case slices.ContainsFunc(neighbors, func(o *api.Node) bool { return o.Name == n.Name }):
		return false // The machine has rejoined, which has ended its earlier instances.
	case s.roster.Node(n.ID) == api.MemberAlive:
		sign = "other machines heard from it in the last seconds"
	case len(neighbors) == 0 && s.machineAnswers(ctx, n, s.probeHost(snapshot, n)):
		sign = "it answers at " + s.probeHost(snapshot, n)
	}
	if sign != "" {
		l.Name, l.Message = "", wording.MachineAlive(l, n, sign)
	}
	return sign != "" || !c.SaysOff(l.Data.NodeID, l.Data.NodeName)
}

// probeHost returns the address at which to probe a node's machine. It prefers the external address, because the
// private address may belong to another machine in this server's network. If several machines have the same external
// address, that is their router, and probeHost returns the private address.
func (s *Service) probeHost(snapshot *fsm.Snapshot, n *api.Node) string {
	external := n.ExternalAddress()
	for o := range snapshot.Nodes() {
		if o.Address != n.Address && o.ExternalAddress() == external {
			return n.Address
		}
	}
	for _, server := range s.roster.Servers() {
		if server.NodeID != n.ID && server.ExternalAddress == external {
			return n.Address
		}
	}
	return cmp.Or(external, n.Address)
}

// machineAnswers reports whether a node's machine reacts to a connection. A refusal counts, because containers
// outlive their agent.
func (s *Service) machineAnswers(ctx context.Context, n *api.Node, at string) bool {
	gossip := s.roster.GossipAddress(n.ID) // Firewalls leave this port open.
	for _, server := range s.roster.Servers() {
		host, port, _ := net.SplitHostPort(server.GossipAddr)
		sameMachine := host == at || net.ParseIP(n.Address).IsLoopback()
		if server.Status == api.MemberAlive && sameMachine {
			return false // The answer would be the server's.
		}
		if gossip == "" {
			gossip = net.JoinHostPort(n.Address, port)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	conn, err := s.dial(ctx, address.WithHost(gossip, at))
	if err == nil {
		conn.Close()
	}
	return err == nil || errors.Is(err, syscall.ECONNREFUSED)
}

// WarnAboutLosses adds to a forecast what the guard would refuse.
func (s *Service) WarnAboutLosses(ctx context.Context, f *api.Forecast, submission *fsm.RegisterJobs) {
	for i, j := range submission.Jobs {
		f.Jobs[i].Losses = s.Inspect(ctx, s.replica.Snapshot().SubmissionLosses(j, submission), api.Consent{})
	}
}
