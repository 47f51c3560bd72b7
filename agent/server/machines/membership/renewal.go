package membership

import (
	"bytes"
	"context"
	"encoding/json"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"

	"cube/agent/server/core/auditlog"
	"cube/agent/server/core/dispatcher"
	"cube/agent/server/core/keyring"
	"cube/api"
	"cube/internal/model"
	"cube/internal/protocol/identity"
)

// renewTimeout allows time for a client to sync its new certificate to a slow disk.
const renewTimeout = 30 * time.Second

// renewal tracks when a certificate has to be replaced.
type renewal struct {
	version uint64 // see model.Trust.Version
	at      time.Time
	keys    *keyring.Keys // the keys of that version, if known
}

// newRenewal picks a random time between a third and half of the certificate's lifetime, so that machines that joined
// together don't all renew together.
func newRenewal(version uint64, expires time.Time) renewal {
	return renewal{version: version, at: expires.Add(-identity.Lifetime/2 - rand.N(identity.Lifetime/6))}
}

// due reports whether the certificate needs to be renewed. It returns false if this server's state is older than the
// certificate, so that no member reverts to an old root CA.
func (r renewal) due(k *keyring.Keys, now time.Time) bool {
	if r.version < k.Trust.Version {
		return true
	}
	return r.version == k.Trust.Version && r.expiring(now)
}

func (r renewal) expiring(now time.Time) bool {
	fromFuture := r.at.Sub(now) > identity.Lifetime // issued while the time was wrong
	return now.After(r.at) || fromFuture
}

// needsCertificate reports whether a due renewal takes more than the gossip keys. Dropping a key always does: the
// version in the certificate keeps a server with older state from bringing that key back.
func (r renewal) needsCertificate(k *keyring.Keys, now time.Time) bool {
	if r.keys == nil || r.expiring(now) {
		return true
	}
	if len(k.Gossip) == 1 || !bytes.Equal(r.keys.Trust.Root, k.Trust.Root) {
		return true
	}
	for _, old := range r.keys.Gossip {
		kept := slices.ContainsFunc(k.Gossip, func(key []byte) bool { return bytes.Equal(key, old) })
		if !kept {
			return true
		}
	}
	return false
}

// certificateSigner serializes renewals. After a rotation, all nodes need new certificates at once, and signing them in
// parallel could starve Raft.
type certificateSigner struct {
	clients sync.Mutex

	ownMu      sync.Mutex
	own        renewal   // guarded by ownMu
	ownExpires time.Time // guarded by ownMu; used to detect a certificate signed by another server
}

// RenewOwnCertificate signs a new certificate for this server if a renewal is due. A renewal is always due after
// startup, since the server's address may have changed.
func (s *Service) RenewOwnCertificate() {
	s.signer.ownMu.Lock()
	defer s.signer.ownMu.Unlock()
	self := s.credentials.Self()
	now := s.replica.Time()
	k, err := s.keyring.Keys()
	if err != nil || self.Version > k.Trust.Version {
		return
	}
	if !s.signer.own.due(k, now) && self.Expires.Equal(s.signer.ownExpires) {
		return
	}
	credentials, err := k.Issue(&api.MemberKey{ID: self.ID, Role: self.Role, Name: s.replica.Name(),
		PublicKey: self.PublicKey}, now, s.ownAddresses()...)
	if err == nil {
		err = s.credentials.Install(credentials)
	}
	if err != nil {
		s.logger.Error("failed to renew this server's certificate, retrying", "error", err)
		return
	}
	s.signer.ownExpires = s.credentials.Self().Expires
	s.signer.own = newRenewal(k.Trust.Version, s.signer.ownExpires)
}

func (s *Service) ownAddresses() []net.IP {
	addresses := []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback}
	host, _, _ := net.SplitHostPort(s.replica.Address())
	if ip := net.ParseIP(host); ip != nil {
		addresses = append(addresses, ip)
	}
	if ip := net.ParseIP(s.replica.Addresses().Public()); ip != nil {
		addresses = append(addresses, ip)
	}
	return addresses
}

// renewClientCertificate sends the client new credentials in the background if a renewal is due. Servers decide when to
// renew, so a client's clock doesn't matter. A failed renewal is retried at the next check.
func (s *Service) renewClientCertificate(ctx context.Context, c *memberConn) {
	if c.renewing.Swap(true) {
		return
	}
	k, err := s.keyring.Keys()
	if err == nil && c.renewal.version == k.Trust.Version {
		c.renewal.keys = k
	}
	if err != nil || !c.renewal.due(k, s.replica.Time()) {
		c.renewing.Store(false)
		return
	}
	s.memberConns.tasks.Go(func() {
		err := s.sendCredentials(ctx, c, k)
		c.renewing.Store(false)
		if err != nil {
			s.logger.Debug("failed to renew a node's certificate", "node", c.Peer.ID, "error", err)
			return
		}
		s.renewClientCertificate(ctx, c) // the keys may have changed again in the meantime
	})
}

func (s *Service) sendCredentials(ctx context.Context, c *memberConn, k *keyring.Keys) error {
	// Look up the member after reading the keys. Otherwise, a revoked member could receive the gossip key that was
	// created to lock it out.
	m, _ := s.memberWithKey(c.Peer.Role, c.Peer.ID, c.Peer.PublicKey)
	if m == nil {
		return errNotMember
	}
	credentials := &model.MemberCredentials{GossipKeys: k.Gossip}
	next := renewal{version: k.Trust.Version, at: c.renewal.at}
	now := s.replica.Time()
	keysOnly := !c.renewal.needsCertificate(k, now)
	if !keysOnly {
		var err error
		s.signer.clients.Lock()
		credentials, err = k.Issue(m, now)
		s.signer.clients.Unlock()
		if err != nil {
			return err
		}
		next = newRenewal(k.Trust.Version, now.Add(identity.Lifetime))
	}
	next.keys = k
	body, err := json.Marshal(credentials)
	if err != nil {
		return err
	}
	call, cancel := context.WithTimeout(ctx, renewTimeout)
	defer cancel()
	if _, err := c.session.Call(call, model.MethodCredentials, body); err != nil {
		if keysOnly && call.Err() == nil { // A client that hasn't been upgraded takes keys only with a certificate.
			c.renewal.keys = nil
			return s.sendCredentials(ctx, c, k)
		}
		return err
	}
	c.renewal = next
	return nil
}

// renewMember issues credentials if the requester's key belongs to a member. The requester's certificate is not
// checked, so that a machine can rejoin after any length of time.
func (s *Service) renewMember(a *model.Applicant) (*model.JoinAnswer, error) {
	k, err := s.keyring.Keys()
	if err != nil {
		return nil, err
	}
	m, err := s.memberWithKey(a.Role, a.ID, a.PublicKey)
	if err != nil {
		return nil, err
	}
	if m == nil {
		return nil, errNotMember
	}
	credentials, err := k.Issue(m, s.replica.Time())
	return &model.JoinAnswer{Credentials: credentials}, err
}

// auditRenewal records that a member has used its key to get a new certificate. Connected members never need to do
// this, so either the machine was offline or its key was stolen. The renewal succeeds even if the entry can't be
// written, because renewals must work without a leader.
func (s *Service) auditRenewal(ctx context.Context, m *api.MemberKey, conn *identity.Conn) {
	if s.renewals.Add(m.ID, time.Now()) > 1 {
		return // A compromised node must not be able to flood the log.
	}
	e := &api.AuditEntry{Who: string(m.Role) + "/" + m.ID, Method: api.AuthCertificate, Action: "machine.renew",
		From: dispatcher.HostOf(conn.RemoteAddr()), Object: m.Name}
	if late := s.replica.Time().Sub(conn.Peer.Expires); late > 0 {
		e.Detail = auditlog.Fields("late", late.Round(time.Minute).String())
	}
	if err := s.audit.RecordChange(ctx, e); err != nil {
		s.logger.Warn("failed to write audit entry for certificate renewal", "member", m.Name, "from", e.From,
			"detail", e.Detail, "error", err)
	}
}
