package dispatcher

import (
	"cmp"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"cube/api"
	"cube/internal/lib/model"
	"cube/internal/lib/session"
)

const (
	// refusedRetention is how long a refused client stays on the list after its last connection attempt. Clients retry
	// every few seconds.
	refusedRetention = time.Minute
	// maxRefused caps the number of refused clients that are tracked. Without a cap, anyone who can connect to this
	// server could make the list grow indefinitely.
	maxRefused         = 5000
	maxRefusedWarnings = 10 // per refusedRetention

	// HowToJoin tells the operator what to do about a client that belongs to another cluster.
	HowToJoin = "restore a snapshot of that cluster, or restart the client once with -new-identity, which stops its old instances"
)

// refusedClients tracks clients that were rejected because they belong to another cluster. This happens after all
// servers have been lost and replaced. The clients try every server, so the list doesn't need to be replicated. All
// methods are safe for concurrent use.
type refusedClients struct {
	mu      sync.Mutex
	clients map[clientKey]refusal
	pruned  time.Time
	logged  int // warnings since the list was pruned
}

// clientKey identifies a client even after its node ID has changed.
type clientKey struct{ name, address string }

type refusal struct {
	client api.RefusedClient
	at     time.Time
}

// add records a rejected connection attempt and reports whether to log it.
func (r *refusedClients) add(c api.RefusedClient, now time.Time) (log bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.clients == nil {
		r.clients = map[clientKey]refusal{}
	}
	if now.Sub(r.pruned) > refusedRetention {
		maps.DeleteFunc(r.clients, func(_ clientKey, old refusal) bool { return now.Sub(old.at) > refusedRetention })
		r.pruned = now
		r.logged = 0
	}
	key := clientKey{c.Name, c.Address}
	_, known := r.clients[key]
	if !known && len(r.clients) >= maxRefused {
		return false
	}
	r.clients[key] = refusal{c, now}
	if !known {
		r.logged++
	}
	return !known && r.logged <= maxRefusedWarnings
}

func (r *refusedClients) remove(name, address string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.clients, clientKey{name, address})
}

// list returns the refused clients, sorted by name. Clients that belong to ownCluster are omitted. Such clients can be
// on the list if a snapshot restore changed the cluster ID after they were refused.
func (r *refusedClients) list(ownCluster string, now time.Time) []api.RefusedClient {
	r.mu.Lock()
	defer r.mu.Unlock()
	var out []api.RefusedClient
	for _, last := range r.clients {
		if now.Sub(last.at) <= refusedRetention && last.client.ClusterID != ownCluster {
			out = append(out, last.client)
		}
	}
	slices.SortStableFunc(out, func(a, b api.RefusedClient) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Address, b.Address))
	})
	return out
}

// CheckClientCluster returns an error if the client belongs to another cluster. In that case, it also adds the client
// to the refused list.
func (s *Service) CheckClientCluster(h session.Hello, from net.Addr) error {
	if h.Role != api.RoleClient {
		return nil
	}
	address := HostOf(from)
	err := h.Admit(s.replica.Snapshot().ClusterID(), "")
	if err == nil {
		s.refused.remove(h.Name, address)
		return nil
	}
	client := api.RefusedClient{NodeID: h.Sender, Name: h.Name, Address: address, ClusterID: h.ClusterID}
	model.Sanitize(&client)
	if s.refused.add(client, time.Now()) {
		s.logger.Warn("refused a client from another cluster: "+HowToJoin, "name", h.Name, "address", address,
			"cluster", h.ClusterID)
	}
	return api.Errorf(api.CodeForbidden, "%w. If -join is correct, %s", err, HowToJoin)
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
