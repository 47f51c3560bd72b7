package membership

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/internal/lib/signal"
	"cube/internal/protocol/address"
	"cube/internal/protocol/generation"
	"cube/internal/protocol/identity"
	"cube/internal/protocol/session"
)

const (
	// copyRetention is how long a copy stays a problem after its last query. It sends one every ten seconds.
	copyRetention = 40 * time.Second
	// saveInterval is how often the table of generations is saved. A power cut loses the later changes, which only
	// matters if it hits all servers.
	saveInterval = 30 * time.Second
)

// waitingCopy is a copy of a member that has recently asked this server.
type waitingCopy struct {
	role    api.Role
	name    string
	address netip.Addr
	seen    time.Time
	newer   *generation.NewerBackups // nil for a server
}

// waitingCopies has the latest copy of each member, by generation.KeyOf. It is safe for concurrent use.
type waitingCopies struct {
	mu    sync.Mutex
	byKey map[string]waitingCopy
}

// add reports whether the member had no copy before.
func (w *waitingCopies) add(key string, c waitingCopy) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.byKey == nil {
		w.byKey = map[string]waitingCopy{}
	}
	old := w.byKey[key]
	w.byKey[key] = c
	return c.seen.Sub(old.seen) > copyRetention
}

func (w *waitingCopies) list(now time.Time) map[string]waitingCopy {
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.byKey, func(_ string, c waitingCopy) bool { return now.Sub(c.seen) > copyRetention })
	return maps.Clone(w.byKey)
}

// answerQuery tells a machine at a new address whether this server knows a newer one with the same key.
func (s *Service) answerQuery(p identity.Peer, q generation.Query) generation.Answer {
	key := generation.KeyOf(p)
	answer := s.cfg.Generations.Judge(key, q.Claim)
	_, _, hasLeader := s.replica.LeaderInfo()
	if key == generation.KeyOf(s.credentials.Self()) {
		answer.Status = generation.Copy
		answer.Known.Address = address.Of(s.replica.Address())
	}
	if answer.Status != generation.Copy {
		claimsNewAddress := !q.Waiting && answer.Known.Address != q.Claim.Address
		if claimsNewAddress && s.probeSessions(p) {
			answer.Status = generation.Undecided
		} else if !hasLeader {
			answer.Status = generation.Leaderless
		}
	}
	if q.Waiting || answer.Status == generation.Copy {
		answer.Newer = s.newerBackups(p, q.DiskTime)
		s.noteCopy(p, q.Claim.Address, answer.Newer)
	}
	return answer
}

// probeSessions reports whether the member has sessions with this server. It also pings them, so that dead sessions end
// soon.
func (s *Service) probeSessions(p identity.Peer) (found bool) {
	if s.memberConns.count(p.ID) == 0 {
		return false
	}
	for _, c := range s.memberConns.list() {
		if c.session != nil && slices.Equal(c.Peer.PublicKey, p.PublicKey) {
			c.session.Probe()
			found = true
		}
	}
	return found
}

// newerBackups returns the backups of a node's volumes that reach further than a disk, or nil if p is no node.
func (s *Service) newerBackups(p identity.Peer, disk time.Time) *generation.NewerBackups {
	m, _ := s.memberWithKey(p.Role, p.ID, p.PublicKey)
	if m == nil || m.Role != api.RoleClient {
		return nil
	}
	state := s.replica.Snapshot()
	newer := &generation.NewerBackups{Node: cmp.Or(state.LostNode(m.ID), m.Name), Volumes: map[string]time.Time{}}
	for _, v := range state.BackedUpVolumes() {
		if v.NodeID != m.ID {
			continue
		}
		until, current := api.RestorePoint(state.VolumeBackups(v.NodeID, v.Volume))
		if current {
			until = s.replica.Time().Add(-api.MaxLogLag)
		}
		if current || until.After(disk) {
			newer.Volumes[v.Volume] = until
		}
	}
	return newer
}

func (s *Service) noteCopy(p identity.Peer, at netip.Addr, newer *generation.NewerBackups) {
	m, _ := s.memberWithKey(p.Role, p.ID, p.PublicKey)
	if m != nil && s.copies.add(generation.KeyOf(p), waitingCopy{m.Role, m.Name, at, time.Now(), newer}) {
		s.logger.Warn("a copy of a machine is waiting for a decision", "role", m.Role, "name", m.Name, "address", at)
	}
}

// copyProblems returns a problem for each machine that waits as a copy.
func (s *Service) copyProblems() (problems []api.Problem) {
	byAddress, newer := map[netip.Addr]api.Problem{}, map[netip.Addr]*generation.NewerBackups{}
	for key, c := range s.copies.list(time.Now()) {
		original := s.cfg.Generations.Get(key).Address
		hasTakenOver := original == c.address
		if !hasTakenOver && byAddress[c.address].Object != api.ProblemServer {
			byAddress[c.address] = wording.CopiedMachineProblem(c.role, c.name, c.address.String())
		}
		newer[c.address] = cmp.Or(newer[c.address], c.newer)
	}
	for _, at := range slices.SortedFunc(maps.Keys(byAddress), netip.Addr.Compare) {
		p := byAddress[at]
		if n := newer[at]; n != nil && len(n.Volumes) > 0 {
			p = wording.WithNewerBackups(p, n.Node)
		}
		problems = append(problems, p)
	}
	return problems
}

// withCheckIn adds generation.Method to the calls of a member's session.
func (s *Service) withCheckIn(p identity.Peer, h session.Hello, next session.CallFunc) session.CallFunc {
	key, isServer := generation.KeyOf(p), p.Role == api.RoleServer
	return func(ctx context.Context, method string, body []byte) ([]byte, error) {
		if method != generation.Method {
			return next(ctx, method, body)
		}
		var in generation.CheckIn
		tooLarge := !isServer && len(body) > generation.MaxClaim
		if tooLarge || json.Unmarshal(body, &in) != nil {
			return nil, api.Errorf(api.CodeInvalid, "invalid check-in")
		}
		if answer := s.cfg.Generations.Judge(key, in.Claim); !isServer && s.contestsNode(p, h, answer, in.Claim) {
			answer.Status = generation.Undecided
			return json.Marshal(answer)
		}
		answer := s.cfg.Generations.CheckIn(key, in.Claim)
		if isServer && answer.Status == generation.Recorded {
			s.cfg.Generations.Merge(in.Others)
		}
		return json.Marshal(answer)
	}
}

// contestsNode reports whether an agent claims a new address for a node that another agent has registered, and that is
// not down. A stolen key must not silence the machine that it was taken from. If that machine is gone, the leader lets
// the new agent register, and its next claim counts.
func (s *Service) contestsNode(p identity.Peer, h session.Hello, answer generation.Answer,
	claim generation.Record) bool {
	moves := answer.Known.Address.IsValid() && answer.Known.Address != claim.Address
	if !moves || answer.Status == generation.Copy {
		return false
	}
	if s.memberConns.count(p.ID) > 1 && s.probeSessions(p) { // The caller may have stolen the incarnation too.
		return true
	}
	n := s.replica.Snapshot().Node(h.Sender)
	return n != nil && n.Status != api.NodeDown && n.Incarnation != h.Incarnation
}

// CheckIn sends this server's claim and its table to the other servers, and returns the answers that it gets.
func (s *Service) CheckIn(ctx context.Context, claim generation.Record) []generation.Answer {
	s.forgetRemoved()
	s.cfg.Generations.CheckIn(generation.KeyOf(s.credentials.Self()), claim)
	in, servers := generation.CheckIn{Claim: claim, Others: s.cfg.Generations.Records()}, s.replica.Servers()
	if !s.replica.InConfiguration(s.replica.ID()) {
		return nil
	}
	answers := make([]generation.Answer, len(servers))
	var all sync.WaitGroup
	for i, server := range servers {
		if id := string(server.ID); id != s.replica.ID() {
			all.Go(func() {
				if link, err := s.peers.Session(ctx, id); err == nil {
					answers[i], _ = in.Send(ctx, link.Call) // The next check-in is the retry.
				}
			})
		}
	}
	all.Wait()
	return slices.DeleteFunc(answers, func(a generation.Answer) bool { return a.Status == "" })
}

func (s *Service) forgetRemoved() {
	snapshot := s.replica.Snapshot()
	if snapshot.RevokedMembers() == 0 {
		return
	}
	for m := range snapshot.MemberKeys() {
		if m.Revoked {
			s.cfg.Generations.Forget(generation.KeyOf(identity.Peer{PublicKey: m.PublicKey}))
		}
	}
}

// SaveGenerations keeps the table of generations on disk until ctx is done.
func (s *Service) SaveGenerations(ctx context.Context) error {
	for running := true; running; {
		running = signal.Pause(ctx, saveInterval)
		if err := s.cfg.Generations.Save(); err != nil {
			s.logger.Debug("failed to save the members' generations", "error", err)
		}
	}
	return nil
}
