package membership

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"time"

	"cube/agent/server/core/dispatcher"
	"cube/agent/server/core/keyring"
	"cube/agent/server/core/replica"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/signal"
	"cube/internal/model"
	"cube/internal/protocol/identity"
)

const joinIOTimeout = 5 * time.Second

// serveJoin handles the single request on a connection from a machine that may not be a member.
func (s *Service) serveJoin(ctx context.Context, conn *identity.Conn) {
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	a := &model.Applicant{PublicKey: conn.Peer.PublicKey, Address: dispatcher.HostOf(conn.RemoteAddr())}
	conn.SetDeadline(time.Now().Add(joinIOTimeout))
	if json.NewDecoder(io.LimitReader(conn, maxJoinRequest)).Decode(&a.JoinRequest) != nil {
		return
	}
	if a.OnlySource {
		_ = json.NewEncoder(conn).Encode(model.JoinAnswer{Source: a.Address}) // the machine retries if this fails
		return
	}
	a.Receiver = s.replica.ID()
	member, _ := s.memberWithKey(a.Role, a.ID, a.PublicKey)
	answer, err := s.join(ctx, a)
	if err != nil {
		if api.CodeOf(err) == api.CodeForbidden {
			failures := s.joinFailures.Add(a.Address, time.Now())
			if failures > identity.FreeFailures {
				signal.Pause(ctx, identity.FailureDelay)
			}
		}
		s.noteRefusal("join", conn.RemoteAddr(), err)
		answer = &model.JoinAnswer{Error: errorForStranger(err)}
	}
	if answer.Credentials != nil {
		s.learnAddress(a)
	}
	conn.SetDeadline(time.Now().Add(joinIOTimeout))
	_ = json.NewEncoder(conn).Encode(answer) // the machine retries if this fails
	renewed := answer.Credentials != nil && answer.Receipt == nil
	if member != nil && renewed {
		s.auditRenewal(ctx, member, conn)
	}
}

// errorForStranger hides errors that could reveal details about the cluster.
func errorForStranger(err error) *api.Error {
	switch code := api.CodeOf(err); code {
	case api.CodeInvalid, api.CodeForbidden, api.CodeUnauthenticated, api.CodeConflict, api.CodeBusy:
		return api.Errorf(code, "%s", err)
	}
	return api.Errorf(api.CodeUnavailable, "machines cannot join right now. Check that the cluster has a leader")
}

// JoinOwnClient gets a certificate for the client that runs in the same process as this server.
func (s *Service) JoinOwnClient(ctx context.Context, name string, client *identity.Credentials) error {
	self := client.Self()
	answer, err := s.join(ctx, &model.Applicant{PublicKey: self.PublicKey, Sponsor: s.replica.Name(),
		JoinRequest: model.JoinRequest{ID: self.ID, Role: api.RoleClient, Name: name}})
	if err != nil {
		return err
	}
	return client.Install(answer.Credentials)
}

// join renews a member's certificate, or forwards a new machine's request to the leader.
func (s *Service) join(ctx context.Context, a *model.Applicant) (*model.JoinAnswer, error) {
	if err := s.checkApplicant(a); err != nil {
		return nil, err
	}
	answer, err := s.renewMember(a)
	onlyRenews := err == nil && a.Ticket == nil
	if onlyRenews || api.CodeOf(err) == api.CodeForbidden {
		return answer, err
	}
	select {
	case s.forwardedJoins <- struct{}{}:
		defer func() { <-s.forwardedJoins }()
	default:
		return nil, api.Errorf(api.CodeBusy, "too many machines are joining at once")
	}
	return replica.CallLeader(ctx, s.replica,
		func(err error) bool { return replica.NotWritten(err) || replica.LostLeadership(err) }, // Admit is idempotent.
		func() (*model.JoinAnswer, error) { return s.Admit(ctx, a) },
		func(ctx context.Context, leader string) (*model.JoinAnswer, error) {
			return s.peers.Peer(leader).Admit(ctx, a)
		})
}

func (s *Service) checkApplicant(a *model.Applicant) error {
	if _, err := identity.ParsePublicKey(a.PublicKey); err != nil {
		return api.Errorf(api.CodeInvalid, "%w", err)
	}
	switch {
	case a.Role == api.RoleServer && s.cfg.Dev:
		return api.Errorf(api.CodeForbidden,
			"cannot join a server running in -dev mode: restart that server with -server instead")
	case a.Role == api.RoleServer && a.ID != identity.ServerID(a.PublicKey):
		return api.Errorf(api.CodeInvalid, "the server's ID does not match its key")
	}
	return a.Check()
}

// Admit implements rpc.Peer.
func (s *Service) Admit(_ context.Context, a *model.Applicant) (*model.JoinAnswer, error) {
	l, err := s.replica.CurrentLeadership()
	if err != nil {
		return nil, err
	}
	var receipt []byte
	switch {
	case a.Sponsor != "":
		err = s.acceptMember(a, true, fsm.AcceptMember{}, replica.Origin{Who: "server/" + a.Sponsor})
	case a.Invitation != "":
		err = s.acceptInvited(a)
	case a.Ticket != nil:
		receipt = s.receiptFor(a)
		if receipt == nil {
			return &model.JoinAnswer{}, s.waiting.Get(l).add(a, time.Now())
		}
		s.waiting.Get(l).remove(a) // An earlier request may have overlapped with the acceptance.
	}
	if err != nil {
		return nil, err
	}
	answer, err := s.renewMember(a)
	if err != nil {
		return nil, err
	}
	answer.Receipt = receipt
	return answer, nil
}

// receiptFor returns nil unless a user has entered the code that the machine shows now.
func (s *Service) receiptFor(a *model.Applicant) []byte {
	m, err := s.memberWithKey(a.Role, a.ID, a.PublicKey)
	if err != nil || m == nil {
		return nil
	}
	if m.Admission == nil || !bytes.Equal(m.Admission.Ticket, a.Ticket) {
		return nil
	}
	return m.Admission.Receipt
}

func (s *Service) acceptInvited(a *model.Applicant) error {
	if m, err := s.memberWithKey(a.Role, a.ID, a.PublicKey); m != nil || err != nil {
		return err // the machine has already used the invitation, but missed the response
	}
	// The state machine checks the invitation too. Checking it here keeps unauthenticated clients from writing to the
	// Raft log.
	i := s.replica.Snapshot().NodeInvitation(identity.Invitation{Secret: a.Invitation}.Hash())
	if err := fsm.CheckNodeInvitation(i, a.Role, s.replica.Time()); err != nil {
		return err
	}
	return s.acceptMember(a, i.Edge, fsm.AcceptMember{Invitation: i.ID}, replica.Origin{Who: i.CreatedBy})
}

// acceptMember completes the command with the applicant, and commits it.
func (s *Service) acceptMember(a *model.Applicant, edge bool, c fsm.AcceptMember, o replica.Origin) error {
	if err := s.checkNetworks(a); err != nil {
		return err
	}
	clusterKey, err := s.keyring.ClusterKey()
	if err != nil {
		return err
	}
	c.Member = api.MemberKey{ID: a.ID, Role: a.Role, Name: a.Name, PublicKey: a.PublicKey,
		Edge: edge && a.Role == api.RoleClient, Admission: c.Member.Admission}
	if err := keyring.ShareClusterKey(clusterKey, &c.Member); err != nil {
		return err
	}
	if o.Audit == nil {
		o.Audit = &api.AuditEntry{Action: "machine.join", From: a.Address}
	}
	_, err = s.replica.Apply(&c, o)
	return err
}
