package membership

import (
	"cmp"
	"context"
	"strings"
	"time"

	"cube/agent/server/core/replica"
	"cube/agent/server/core/view"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/signal"
	"cube/internal/model"
	"cube/internal/protocol/identity"
)

// AcceptMachine implements api.Admissions.
func (s *Service) AcceptMachine(ctx context.Context, r api.AcceptRequest,
	w api.WriteMeta) (*api.WaitingMachine, error) {
	role := cmp.Or(r.Role, api.RoleClient)
	l, err := s.replica.CurrentLeadership()
	if err != nil {
		return nil, err
	}
	if err := role.Check(); err != nil {
		return nil, err
	}
	if err := authorizeAdmission(ctx, role); err != nil {
		return nil, err
	}
	code, err := identity.EnterCode(r.Code, s.keyring.RootPin())
	if err != nil {
		return nil, err
	}
	m, receipt, err := s.machineWithCode(ctx, l, code)
	switch {
	case err != nil:
		return nil, err
	case m == nil:
		return nil, api.Errorf(api.CodeNotFound, "no pending machine matches this code. Use the latest code shown by the machine's agent. If the code is correct, the machine is connected to another cluster or an impostor")
	case m.Role != role && m.Role == api.RoleServer:
		return nil, api.Errorf(api.CodeConflict, "%s (%s) wants to join as a server, which can read all secrets. To allow that, run 'cube server accept %s'", m.Name, m.Address, r.Code)
	case m.Role != role:
		return nil, api.Errorf(api.CodeConflict, "%s (%s) wants to join as a client: run 'cube node accept %s'",
			m.Name, m.Address, r.Code)
	}
	c := fsm.AcceptMember{Grantor: api.GrantorFrom(ctx)}
	c.Member.Admission = &api.Admission{Ticket: m.Ticket, Receipt: receipt, Address: m.Address}
	if err := s.acceptMember(m.Applicant, m.Edge, c, replica.WithoutRequestID(w)); err != nil {
		return nil, err
	}
	s.learnAddress(m.Applicant) // The user's next command may already print the address.
	s.waiting.Get(l).remove(m.Applicant)
	view := m.view()
	view.Name = m.Name
	return &view, nil
}

// machineWithCode returns the machine that a code belongs to and its receipt, or nil. The machine may be a member
// already, if the previous leader has accepted it and failed before it could say so.
func (s *Service) machineWithCode(ctx context.Context, l *replica.Leadership,
	code *identity.EnteredCode) (_ *waitingMachine, receipt []byte, _ error) {
	for m := range s.replica.Snapshot().MemberKeys() {
		if m.Admission == nil || m.Revoked {
			continue
		}
		a := &model.Applicant{PublicKey: m.PublicKey, Address: m.Admission.Address, JoinRequest: model.JoinRequest{
			ID: m.ID, Role: m.Role, Name: m.Name, Ticket: m.Admission.Ticket, Edge: m.Edge}}
		if receipt, ok := code.Match(a); ok {
			return &waitingMachine{Applicant: a, since: m.AcceptedAt}, receipt, nil
		}
	}
	ctx, cancel := l.Bind(ctx)
	defer cancel()
	waiting := s.waiting.Get(l)
	complete := waiting.since.Add(relistWait)
	for {
		added := waiting.added.Wait()
		m, receipt := waiting.find(code, time.Now())
		if m != nil {
			return m, receipt, nil
		}
		listComplete := len(s.replica.OtherVoters()) == 0 || !time.Now().Before(complete)
		if listComplete {
			return m, receipt, nil
		}
		if !signal.Wait(ctx, added, complete) {
			return nil, nil, context.Cause(ctx)
		}
	}
}

// authorizeAdmission checks that the caller may add a machine. Only administrators can add servers, because a server
// holds all keys and secrets.
func authorizeAdmission(ctx context.Context, role api.Role) error {
	needs := api.CapNode
	if role == api.RoleServer {
		needs = api.CapOperator
	}
	return api.PermissionsFrom(ctx).Require(needs, api.AllNamespaces)
}

// WaitingMachines implements api.Admissions. The list is empty on followers, and for callers who cannot accept
// machines.
func (s *Service) WaitingMachines(ctx context.Context, q api.Query) ([]api.WaitingMachine, api.ReadMeta, error) {
	return replica.Read(ctx, s.replica, api.Query{Stale: q.Stale}, replica.Lookup[[]api.WaitingMachine]{
		Keys: replica.StaticKeys(fsm.WatchKey{Table: fsm.TableTrust}),
		Get: func(*fsm.Snapshot) ([]api.WaitingMachine, error) {
			if l := s.replica.Leadership(); l != nil && authorizeAdmission(ctx, api.RoleClient) == nil {
				return s.waiting.Get(l).list(time.Now()), nil
			}
			return nil, nil
		},
	})
}

// InviteMachines implements api.Admissions.
func (s *Service) InviteMachines(ctx context.Context, r api.NodeInvitationRequest,
	w api.WriteMeta) (*api.NewNodeInvitation, error) {
	if err := r.Complete(); err != nil {
		return nil, err
	}
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	if err := authorizeAdmission(ctx, r.Role); err != nil {
		return nil, err
	}
	secret := identity.NewInvitation(s.keyring.RootPin())
	secret.Reusable = r.Count > 1
	i := api.NodeInvitation{ID: secret.Hash(), Role: r.Role, Remaining: r.Count, CreatedBy: w.Who, Edge: r.Edge,
		Expires: s.replica.Time().UTC().Add(r.For)}
	command := &fsm.InviteMachines{Invitation: i, Grantor: api.GrantorFrom(ctx)}
	if _, err := s.replica.Apply(command, replica.WithoutRequestID(w)); err != nil {
		return nil, err
	}
	return &api.NewNodeInvitation{NodeInvitation: i, Invitation: secret.String(), Join: s.joinAddress()}, nil
}

// RevokeNodeInvitation implements api.Admissions. id may be a unique prefix.
func (s *Service) RevokeNodeInvitation(ctx context.Context, id string, w api.WriteMeta) (*api.NodeInvitation, error) {
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	var found []*api.NodeInvitation
	for i := range s.replica.Snapshot().NodeInvitations() {
		if id != "" && strings.HasPrefix(i.ID, id) {
			found = append(found, i)
		}
	}
	i, err := view.Resolve("invitation", id, found, func(i *api.NodeInvitation) string { return i.ID })
	if err == nil {
		err = authorizeAdmission(ctx, i.Role)
	}
	if err == nil {
		_, err = s.replica.Apply(&fsm.RevokeNodeInvitation{ID: i.ID}, replica.UserOrigin(w))
	}
	return i, err
}
