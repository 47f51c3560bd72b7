package membership

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"cube/agent/server/core/replica"
	"cube/agent/server/core/view"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/signal"
	"cube/internal/model"
	"cube/internal/protocol/identity"
	"cube/internal/protocol/session"
)

// MemberCheckInterval is how often a server looks for certificates that are due for renewal.
const MemberCheckInterval = time.Minute

// memberConn is an incoming connection from a member.
type memberConn struct {
	*identity.Conn
	session *session.Session // nil for Raft
	revoked atomic.Bool

	renewing atomic.Bool // set while a goroutine has exclusive access to the renewal field
	renewal  renewal
}

// memberConns is the set of incoming connections from members. It is safe for concurrent use.
type memberConns struct {
	mu    sync.Mutex
	all   map[*memberConn]struct{}
	byID  map[string]int // number of connections
	tasks sync.WaitGroup // goroutines started by checkConnection
}

func (m *memberConns) add(c *memberConn) (remove func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.all == nil {
		m.all = map[*memberConn]struct{}{}
		m.byID = map[string]int{}
	}
	m.byID[c.Peer.ID]++
	m.all[c] = struct{}{}
	return func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		delete(m.all, c)
		m.byID[c.Peer.ID]--
		if m.byID[c.Peer.ID] == 0 {
			delete(m.byID, c.Peer.ID)
		}
	}
}

func (m *memberConns) count(id string) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.byID[id]
}

func (m *memberConns) list() []*memberConn {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Collect(maps.Keys(m.all))
}

// WatchMembers disconnects revoked members and keeps certificates up to date until ctx is done.
func (s *Service) WatchMembers(ctx context.Context) error {
	var trust *model.Trust
	var revoked int
	var next time.Time
	for {
		changed := s.replica.Watch(fsm.WatchKey{Table: fsm.TableTrust})
		snapshot := s.replica.Snapshot()
		s.RenewOwnCertificate()
		// Most changes just add a member, which doesn't affect the other connections.
		trustChanged := snapshot.Trust() != trust || snapshot.RevokedMembers() != revoked
		if trustChanged || !time.Now().Before(next) {
			trust, revoked = snapshot.Trust(), snapshot.RevokedMembers()
			next = time.Now().Add(MemberCheckInterval)
			for _, c := range s.memberConns.list() {
				s.checkConnection(ctx, c)
			}
		}
		if !signal.Wait(ctx, changed, next) {
			return nil
		}
	}
}

// checkConnection disconnects the member if it has been revoked, and otherwise renews its certificate if necessary.
func (s *Service) checkConnection(ctx context.Context, c *memberConn) {
	m, err := s.memberWithKey(c.Peer.Role, c.Peer.ID, c.Peer.PublicKey)
	if m == nil && c.Peer.Role == api.RoleServer { // the peer may have been admitted while there was no leader
		err = s.authenticateServer(c.Peer)
		if err == nil {
			err = s.checkInConfiguration(c.Peer.ID)
		}
	}
	switch {
	case c.Peer.Role == api.RoleClient && m != nil:
		s.renewClientCertificate(ctx, c)
	case c.Peer.Role == api.RoleClient, err != nil && c.session == nil:
		c.Close()
	case err != nil && !c.revoked.Swap(true):
		// A server that is leaving is still waiting for the response to its leave request, so keep the session open
		// until that request would time out. New requests are rejected by onlyFromPeer.
		s.memberConns.tasks.Go(func() {
			signal.Wait(ctx, c.Closed(), time.Now().Add(leaveTimeout))
			c.Close()
		})
	}
}

// onlyFromPeer wraps the handler of a session with the given server. Servers have full privileges, so the wrapper
// checks on every request that the sender is still part of the cluster.
func (s *Service) onlyFromPeer(id string, next session.Handler) session.Handler {
	h := next
	h.Call = func(ctx context.Context, method string, body []byte) ([]byte, error) {
		if !s.isPeer(id) {
			return nil, notPeer(id)
		}
		return next.Call(ctx, method, body)
	}
	h.HTTP = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !s.isPeer(id) {
			http.Error(w, notPeer(id).Error(), http.StatusForbidden)
			return
		}
		next.HTTP.ServeHTTP(w, r)
	})
	return h
}

// FindMemberKey looks up a member by name or ID prefix, ignoring revoked members.
func (s *Service) FindMemberKey(role api.Role, text string) (*api.MemberKey, error) {
	var found []*api.MemberKey
	for m := range s.replica.Snapshot().MemberKeys() {
		if m.Role != role || m.Revoked {
			continue
		}
		named := m.Name == text || strings.HasPrefix(m.ID, text)
		if text != "" && named {
			found = append(found, m)
		}
	}
	return view.Resolve(string(role), text, found, func(m *api.MemberKey) string { return m.ID })
}

// RevokeMember makes a machine's key invalid. All servers then close its connections.
func (s *Service) RevokeMember(id string, w api.WriteMeta) error {
	_, err := s.replica.Apply(&fsm.RevokeMember{ID: id}, replica.UserOrigin(w))
	return err
}
