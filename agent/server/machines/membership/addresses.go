package membership

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"cube/api"
	"cube/api/wording"
	"cube/internal/model"
	"cube/internal/protocol/address"
)

// JoinTime is how long an accepted machine may take to become a server or a node before that is reported.
const JoinTime = 20 * time.Second

// externalAddress returns this server's host:port for other networks. Without an external address, it returns the
// advertised one.
func (s *Service) externalAddress() string {
	return address.WithHost(s.replica.Address(), s.replica.Addresses().External())
}

// formerAddress returns the host:port of address.Record.Former, or "" if there is none.
func (s *Service) formerAddress() string {
	if former := s.replica.Addresses().Record().Former; former.IsValid() {
		return address.WithHost(s.replica.Address(), former.String())
	}
	return ""
}

// learnAddress notes the address by which an accepted machine has joined this server. It only trusts servers.
func (s *Service) learnAddress(a *model.Applicant) {
	if a.Role != api.RoleServer || a.Receiver != s.replica.ID() {
		return
	}
	relayed := a.Dialed == a.Address
	if relayed || !s.replica.Addresses().Learns() {
		return
	}
	_, _, hasLeader := s.replica.LeaderInfo()
	hasExternal := s.replica.Addresses().External() != ""
	if hasLeader && hasExternal && slices.Contains(s.replica.ServerAddresses(), s.externalAddress()) {
		return // The other servers use the current address.
	}
	for n := range s.replica.Snapshot().Nodes() {
		if n.Address == a.Dialed {
			return
		}
	}
	s.replica.Addresses().ReachedAt(address.Of(a.Dialed))
}

// raftAddress returns the address that the leader should give itself. No other server verifies that address. So the
// leader only switches to its external address if it has been reached there, and some server already uses a public
// address.
func (s *Service) raftAddress() string {
	external, config := cmp.Or(s.formerAddress(), s.externalAddress()), s.replica.Servers()
	holder := slices.IndexFunc(config, func(c raft.Server) bool { return string(c.Address) == external })
	useful := s.replica.Addresses().Record().Reached &&
		slices.ContainsFunc(config, func(c raft.Server) bool { return isPublic(string(c.Address)) })
	if len(config) <= 1 {
		return s.replica.Address()
	}
	adopts := holder < 0 && useful
	alreadyHolds := holder >= 0 && string(config[holder].ID) == s.replica.ID()
	if adopts || alreadyHolds {
		return external
	}
	return s.replica.Address()
}

func isPublic(hostPort string) bool { return address.IsPublic(address.Of(hostPort)) }

// joinAddress returns the gossip address for new machines. A cluster that has formed on a private network stays there.
func (s *Service) joinAddress() string {
	self, _ := s.roster.Server(s.replica.ID())
	isPrivatePeer := func(m api.Member) bool {
		host := address.Of(m.GossipAddr)
		return host != address.Of(self.GossipAddr) && address.IsPrivate(host) && m.ExternalAddress == ""
	}
	if s.replica.Addresses().External() == "" && slices.ContainsFunc(s.cfg.Gossip.Members(), isPrivatePeer) {
		return self.GossipAddr
	}
	return address.WithHost(self.GossipAddr, s.replica.Addresses().Public())
}

// AddProblems implements status.Reporter. It reports the machines that were accepted, but can't take part, the
// copies of members, and removed ones that still run.
func (s *Service) AddProblems(_ context.Context, list []api.Problem) []api.Problem {
	list = append(list, s.copyProblems()...)
	snapshot, now := s.replica.Snapshot(), s.replica.Time()
	returned := s.returned.list(time.Now())
	for key := range snapshot.MemberKeys() {
		if m, ok := returned[key.Name]; ok && !key.Revoked && now.Sub(key.AcceptedAt) < time.Since(m.seen) {
			delete(returned, key.Name) // It has rejoined since it was last turned away.
		}
	}
	for _, name := range slices.Sorted(maps.Keys(returned)) {
		list = append(list, wording.RemovedMachineProblem(name, returned[name].address.String()))
	}
	_, _, hasLeader := s.replica.LeaderInfo()
	for key := range snapshot.MemberKeys() {
		if key.Revoked || key.Leaving {
			continue
		}
		if !hasLeader || now.Sub(key.AcceptedAt) < JoinTime {
			continue
		}
		switch {
		case key.Role == api.RoleClient:
			if snapshot.Node(key.ID) == nil && s.roster.Node(key.ID) == api.MemberAlive {
				list = append(list, wording.UnregisteredNodeProblem(key.Name))
			}
		case !s.replica.InConfiguration(key.ID):
			m, seen := s.roster.Server(key.ID)
			waitsToJoin := seen && m.Status != api.MemberLeft && !m.HasState
			if waitsToJoin && s.peers.WhyIncompatible(key.ID) == "" {
				at := strings.Join(m.RPCAddrs(), " or ")
				list = append(list, wording.UnreachableServerProblem(key.Name, at))
			}
		}
	}
	return list
}
