package dispatcher

import (
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"cube/api"
	"cube/api/brief"
	"cube/internal/protocol/session"
)

const (
	// refusedRetention is how long a refused client stays on the list after its last connection attempt. Clients retry
	// every few seconds.
	refusedRetention = time.Minute
	// maxRefused caps the number of refused clients that are tracked. Without a cap, anyone who can connect to this
	// server could make the list grow indefinitely.
	maxRefused         = 5000
	maxRefusedWarnings = 10 // per refusedRetention
	maxClusterID       = 64

	// HowToJoin tells the operator what to do about a client that belongs to another cluster.
	HowToJoin = "restore a snapshot of that cluster, or restart the client once with -new-identity, which stops its old instances"
)

// refusedClients tracks clients that were rejected because they belong to another cluster. This happens after all
// servers have been lost and replaced. The clients try every server, so the list doesn't need to be replicated. All
// methods are safe for concurrent use.
type refusedClients struct {
	mu      sync.Mutex
	clients map[string]refusal // by address
	pruned  time.Time
	logged  int // warnings since the list was pruned
}

type refusal struct {
	cluster string // what the client claims; never shown
	at      time.Time
}

// add records a rejected connection attempt and reports whether to log it.
func (r *refusedClients) add(address, cluster string, now time.Time) (log bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.clients == nil {
		r.clients = map[string]refusal{}
	}
	if now.Sub(r.pruned) > refusedRetention {
		maps.DeleteFunc(r.clients, func(_ string, old refusal) bool { return now.Sub(old.at) > refusedRetention })
		r.pruned = now
		r.logged = 0
	}
	_, known := r.clients[address]
	if !known && len(r.clients) >= maxRefused {
		return false
	}
	r.clients[address] = refusal{brief.Text(cluster, maxClusterID), now}
	if !known {
		r.logged++
	}
	return !known && r.logged <= maxRefusedWarnings
}

func (r *refusedClients) remove(address string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.clients, address)
}

// list returns the refused clients, sorted by address. Clients that belong to ownCluster are omitted. Such clients can
// be on the list if a snapshot restore changed the cluster ID after they were refused.
func (r *refusedClients) list(ownCluster string, now time.Time) []api.RefusedClient {
	r.mu.Lock()
	defer r.mu.Unlock()
	var out []api.RefusedClient
	for _, address := range slices.Sorted(maps.Keys(r.clients)) {
		if last := r.clients[address]; now.Sub(last.at) <= refusedRetention && last.cluster != ownCluster {
			out = append(out, api.RefusedClient{Address: address})
		}
	}
	return out
}

// CheckClientCluster returns an error if the client belongs to another cluster. In that case, it also adds the client
// to the refused list.
func (s *Service) CheckClientCluster(h session.Hello, from net.Addr) error {
	if h.Role != api.RoleClient {
		return nil
	}
	err := h.Admit(s.replica.Snapshot().ClusterID(), "")
	if err == nil {
		s.refused.remove(HostOf(from))
		return nil
	}
	s.NoteForeignClient(h.ClusterID, from)
	return api.Errorf(api.CodeForbidden, "%w. If -join is correct, %s", err, HowToJoin)
}

// NoteForeignClient adds an address to the refused list. The peer need not have proved anything.
func (s *Service) NoteForeignClient(cluster string, from net.Addr) {
	if s.refused.add(HostOf(from), cluster, time.Now()) {
		s.logger.Info("refused a machine that is not a member of this cluster", "address", HostOf(from))
	}
}

// HostOf returns the address without its port.
func HostOf(addr net.Addr) string {
	host, _, _ := net.SplitHostPort(addr.String())
	return host
}

// ForeignClients returns the clients that this server has recently refused, except for those of the given cluster.
func (s *Service) ForeignClients(ownCluster string) []api.RefusedClient {
	return s.refused.list(ownCluster, time.Now())
}
