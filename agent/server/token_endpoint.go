package server

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/identity"
)

// minTokenIDPrefix keeps a mistyped name, such as "db", from matching another token's ID.
const minTokenIDPrefix = 8

// ListTokens implements api.Tokens.
func (s *Server) ListTokens(ctx context.Context, q api.Query) ([]api.Token, api.ReadMeta, error) {
	return read(ctx, s, q, lookup[[]api.Token]{
		keys: staticKeys(fsm.WatchKey{Table: fsm.TableTokens}, fsm.WatchKey{Table: fsm.TableGrants}),
		get: func(snapshot *fsm.Snapshot) ([]api.Token, error) {
			return selectTokens(snapshot, func(t api.Token) bool { return strings.HasPrefix(t.Name, q.Prefix) }), nil
		},
	})
}

// selectTokens returns the matching tokens with their holders' grants, sorted by name and age.
func selectTokens(snapshot *fsm.Snapshot, match func(api.Token) bool) (tokens []api.Token) {
	now := time.Now()
	for _, t := range snapshot.Tokens(now) {
		if match(t.Token) {
			t.Grants = snapshot.GrantsOf(t.Subject(), now)
			tokens = append(tokens, t.Token)
		}
	}
	slices.SortFunc(tokens, func(a, b api.Token) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), a.CreatedAt.Compare(b.CreatedAt))
	})
	return tokens
}

// CreateToken implements api.Tokens.
func (s *Server) CreateToken(ctx context.Context, r api.TokenRequest, w api.WriteMeta) (*api.IssuedToken, error) {
	if err := r.Complete(api.TokenService); err != nil {
		return nil, err
	}
	secret := identity.NewToken(s.RootPin())
	t := s.newToken(api.TokenService, r.Name, secret, r.For, w)
	grant := api.GrantRequest{Who: t.Holder(), Role: r.Role, Namespace: r.Namespace, For: r.For}
	if _, err := s.newGrant(ctx, grant, w); err != nil {
		return nil, err
	}
	command := &fsm.IssueToken{Token: t, Grant: &fsm.GrantRole{Subject: t.Subject(), GrantRequest: grant}}
	return s.issueToken(ctx, command, secret, w)
}

// InviteUser implements api.Tokens.
func (s *Server) InviteUser(ctx context.Context, r api.TokenRequest, w api.WriteMeta) (*api.IssuedToken, error) {
	if err := cmp.Or(r.Complete(api.TokenInvitation), s.checkWrite(w)); err != nil {
		return nil, err
	}
	// An invitation gives access to all of a user's roles, and that access could outlast the caller's own role.
	if api.PermissionsFrom(ctx).MayGrant(api.Grant{}) != nil {
		return nil, api.Errorf(api.CodeForbidden, "only administrators whose role doesn't expire can invite people")
	}
	kind, secret := api.TokenInvitation, identity.NewInvitation(s.RootPin()).String()
	if r.Browser {
		kind, secret = api.TokenCode, identity.NewSignInCode()
	}
	t := s.newToken(kind, r.Name, secret, r.For, w)
	before := s.machine.Snapshot()
	if r.Role != "" || r.Namespace != "" {
		offer, err := s.newGrant(ctx, api.GrantRequest{Who: t.Holder(), Role: r.Role, Namespace: r.Namespace}, w)
		if err != nil {
			return nil, err
		}
		t.Offer = &offer
	} else if len(before.GrantsOf(t.Subject(), time.Now())) == 0 {
		return nil, api.Errorf(api.CodeInvalid, "%s has no role yet: choose one, for example -role viewer", r.Name)
	}
	issued, err := s.issueToken(ctx, &fsm.IssueToken{Token: t}, secret, w)
	if err != nil {
		return nil, err
	}
	issued.Existing, issued.Revoked = s.splitByValidity(tokensOf(before, t.Subject()))
	return issued, nil
}

func tokensOf(snapshot *fsm.Snapshot, subjects ...string) []api.Token {
	return selectTokens(snapshot, func(t api.Token) bool { return slices.Contains(subjects, t.Subject()) })
}

// splitByValidity checks tokens from an earlier snapshot against the current state.
func (s *Server) splitByValidity(tokens []api.Token) (valid, revoked []api.Token) {
	for _, t := range tokens {
		if s.TokenValid(t.ID) {
			valid = append(valid, t)
		} else {
			revoked = append(revoked, t)
		}
	}
	return valid, revoked
}

// Login implements api.Tokens.
func (s *Server) Login(ctx context.Context, w api.WriteMeta) (*api.IssuedToken, error) {
	if err := s.checkWrite(w); err != nil {
		return nil, err
	}
	caller, _ := api.CallerFrom(ctx)
	invitation, valid := s.machine.Snapshot().Token(caller.TokenID, time.Now())
	if caller.TokenID != "" && !valid {
		return nil, api.AuthenticationRequired() // A concurrent request has used the invitation.
	}
	if invitation.Kind != api.TokenInvitation {
		return nil, api.Errorf(api.CodeInvalid, "to log in, send an invitation as the bearer token")
	}
	secret := identity.NewToken(s.RootPin())
	t := s.newToken(api.TokenLogin, invitation.Name, secret, api.LoginLifetime, w)
	t.CreatedBy = invitation.CreatedBy
	return s.issueToken(ctx, &fsm.IssueToken{Token: t, Invitation: invitation.ID}, secret, w)
}

func (s *Server) newToken(kind api.TokenKind, name, secret string, lifetime time.Duration,
	w api.WriteMeta) fsm.StoredToken {
	hash := identity.HashToken(secret)
	if kind == api.TokenCode {
		hash = identity.HashSignInCode(secret)
	}
	now := time.Now().UTC()
	return fsm.StoredToken{Hash: hash, RequestID: w.RequestID, Token: api.Token{
		ID: hash[:tokenIDLength], Kind: kind, Name: name, CreatedBy: w.Who, CreatedAt: now, Expires: now.Add(lifetime),
	}}
}

// issueToken commits a token together with its audit entry, and returns it with its secret.
func (s *Server) issueToken(ctx context.Context, command *fsm.IssueToken, secret string,
	w api.WriteMeta) (*api.IssuedToken, error) {
	if _, err := s.awaitAuditFiles(ctx, 0); err != nil {
		return nil, api.Errorf(api.CodeUnavailable,
			"new tokens must be audited, but server %s cannot write its audit log: %w", s.cfg.Name, err)
	}
	t := command.Token.Token
	detail := auditFields("id", t.ID, "parent", t.Parent)
	if command.Grant != nil {
		detail += " " + describeGrant(command.Grant.GrantRequest)
	}
	if t.Offer != nil {
		detail += " " + describeGrant(api.GrantRequest{Role: t.Offer.Role, Namespace: t.Offer.Namespace})
	}
	if _, err := s.proposer.apply(command, withoutRequestID(about(w, t.Holder(), detail))); err != nil {
		return nil, err
	}
	snapshot := s.machine.Snapshot()
	t.Grants = snapshot.GrantsOf(t.Subject(), t.CreatedAt)
	return &api.IssuedToken{Token: t, Secret: secret, Address: s.cfg.Advertise, Cluster: snapshot.ClusterID(),
		Servers: s.serverAddresses(), Pin: s.RootPin(), UI: s.uiURL(snapshot)}, nil
}

// RevokeTokens implements api.Tokens.
func (s *Server) RevokeTokens(_ context.Context, nameOrID string, w api.WriteMeta) ([]api.Token, error) {
	if err := s.checkWrite(w); err != nil {
		return nil, err
	}
	found := selectTokens(s.machine.Snapshot(), func(t api.Token) bool {
		return t.Name == nameOrID || t.Subject() == nameOrID ||
			len(nameOrID) >= minTokenIDPrefix && strings.HasPrefix(t.ID, nameOrID)
	})
	if len(found) == 0 {
		return nil, api.Errorf(api.CodeNotFound, "no valid token has that name or ID. See 'cube token list'")
	}
	command := &fsm.RevokeTokens{Subject: found[0].Subject()}
	for _, t := range found {
		if t.Subject() != command.Subject {
			return nil, api.Errorf(api.CodeAmbiguous, "the name is ambiguous: use %s or %s", command.Subject,
				t.Subject())
		}
	}
	if strings.HasPrefix(found[0].ID, nameOrID) && found[0].Name != nameOrID {
		command.ID = found[0].ID
		found = found[:1]
	}
	if _, err := s.proposer.apply(command,
		userOrigin(about(w, found[0].Holder(), auditFields("id", command.ID)))); err != nil {
		return nil, err
	}
	return found, nil
}

// Logout implements api.Tokens.
func (s *Server) Logout(ctx context.Context, w api.WriteMeta) error {
	if err := s.checkWrite(w); err != nil {
		return err
	}
	caller, _ := api.CallerFrom(ctx)
	if caller.TokenID == "" {
		return api.Errorf(api.CodeInvalid, "this request has no token to revoke")
	}
	_, err := s.proposer.apply(&fsm.RevokeTokens{Subject: caller.Subject, ID: caller.TokenID}, userOrigin(w))
	return err
}

// ClusterID returns the cluster ID, or "" until this server has joined a cluster.
func (s *Server) ClusterID() string { return s.machine.Snapshot().ClusterID() }
