package members

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"cube/api"
)

// StabilizationTime is how long a new server must be healthy before it is promoted to voter. Promoting an unstable
// server would put the quorum at risk.
const StabilizationTime = 10 * time.Second

// ChangeTimeout is the timeout for a change to the Raft configuration.
const ChangeTimeout = 10 * time.Second

// Change is a change to the Raft configuration. Changes are applied one at a time.
type Change struct {
	Server raft.Server // desired server entry, either a Voter or a Nonvoter
	Remove bool
	Reason string
}

// Voters decides which Raft configuration changes the leader should make. The only state it keeps is how long each new
// server has been healthy. It is not safe for concurrent use.
type Voters struct {
	Self    string
	Address string // the address that this server advertises
	// ThirdDue is until when another new server is expected. Until then, a second voter waits for a third, because
	// two are less safe than one.
	ThirdDue time.Time
	healthy  map[string]time.Time
}

// Next returns the next change to the Raft configuration, or nil if there is none. If recheckAt is set, the caller must
// call Next again at that time, even if nothing has changed. The last argument is the set of servers that aren't
// responding to the leader's heartbeats.
func (v *Voters) Next(now time.Time, clusterID string, config []raft.Server, servers []MemberState,
	failing map[string]bool) (change *Change, recheckAt time.Time) {
	if c := readdress(config, v.Self, v.Address); c != nil {
		return c, time.Time{}
	}
	slices.SortStableFunc(servers, func(a, b MemberState) int { return cmp.Compare(a.ID, b.ID) })
	seen := make(map[string]MemberState, len(servers))
	for _, s := range servers {
		seen[s.ID] = s
	}
	if v.healthy == nil {
		v.healthy = make(map[string]time.Time)
	}
	var stable []raft.Server
	for _, s := range servers {
		if s.ID == v.Self || !mayServe(s, clusterID) {
			delete(v.healthy, s.ID)
			continue
		}
		i := slices.IndexFunc(config, func(c raft.Server) bool { return string(c.ID) == s.ID })
		if i < 0 {
			if c := v.admit(s, config, seen); c != nil {
				return c, time.Time{}
			}
			continue
		}
		if c := readdress(config, s.ID, s.RPCAddr); c != nil {
			return c, time.Time{}
		}
		member := config[i]
		if member.Suffrage == raft.Voter {
			continue
		}
		if s.ClusterID == "" || failing[s.ID] {
			delete(v.healthy, s.ID) // The server isn't replicating the log, so reset its stabilization timer.
			continue
		}
		since, ok := v.healthy[s.ID]
		if !ok {
			since = now
			v.healthy[s.ID] = now
		}
		if at := since.Add(StabilizationTime); at.After(now) {
			recheckAt = api.Earliest(recheckAt, at)
			continue
		}
		stable = append(stable, member)
	}
	return v.promote(now, config, stable, recheckAt)
}

// promote is the end of Next, given the non-voters that are stable.
func (v *Voters) promote(now time.Time, config, stable []raft.Server, recheckAt time.Time) (*Change, time.Time) {
	if len(stable) == 0 {
		return nil, recheckAt
	}
	voters := slices.DeleteFunc(slices.Clone(config), func(s raft.Server) bool { return s.Suffrage != raft.Voter })
	if len(voters) == 1 && len(stable) == 1 && v.ThirdDue.After(now) {
		return nil, api.Earliest(recheckAt, v.ThirdDue)
	}
	member := stable[0]
	member.Suffrage = raft.Voter
	return &Change{Server: member, Reason: fmt.Sprintf("healthy for %s", StabilizationTime)}, time.Time{}
}

// mayServe reports whether a server is alive, has an address, and belongs to no other cluster.
func mayServe(s MemberState, clusterID string) bool {
	if s.Status != api.MemberAlive || s.RPCAddr == "" {
		return false
	}
	return s.ClusterID == "" || s.ClusterID == clusterID
}

// readdress returns the next change that gives a server its verified address, or nil if none is needed. Raft refuses
// duplicate addresses, so a server that had the address before must lose it first.
func readdress(config []raft.Server, id, address string) *Change {
	i := slices.IndexFunc(config, func(c raft.Server) bool { return string(c.ID) == id })
	holder := slices.IndexFunc(config, func(c raft.Server) bool { return string(c.Address) == address })
	if i < 0 || address == "" {
		return nil
	}
	if holder == i {
		return nil
	}
	if holder >= 0 {
		previous := config[holder]
		previous.Address = NoAddress(previous.ID)
		return &Change{Server: previous, Reason: "address taken by server " + id}
	}
	moved := config[i]
	moved.Address = raft.ServerAddress(address)
	return &Change{Server: moved, Reason: "address changed"}
}

// NoAddress returns a placeholder for the Raft configuration. A server gets it when another server has taken its
// address.
func NoAddress(id raft.ServerID) raft.ServerAddress {
	return raft.ServerAddress(fmt.Sprintf("unknown-%.8s", id))
}
