package access

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"cube/agent/server/core/auditlog"
	"cube/agent/server/core/replica"
	"cube/api"
	"cube/fsm"
	"cube/internal/protocol/identity"
)

// minTokenIDPrefix keeps a mistyped name, such as "db", from matching another token's ID.
const minTokenIDPrefix = 8

// ListTokens implements api.Tokens.
func (s *Service) ListTokens(ctx context.Context, q api.Query) ([]api.Token, api.ReadMeta, error) {
	return replica.Read(ctx, s.replica, q, replica.Lookup[[]api.Token]{
		Keys: replica.StaticKeys(fsm.WatchKey{Table: fsm.TableTokens}, fsm.WatchKey{Table: fsm.TableGrants}),
		Get: func(snapshot *fsm.Snapshot) ([]api.Token, error) {
			match := func(t api.Token) bool { return strings.HasPrefix(t.Name, q.Prefix) }
			return SelectTokens(snapshot, s.replica.Time(), match), nil
		},
	})
}

// SelectTokens returns the matching tokens with their holders' grants, sorted by name and age.
func SelectTokens(snapshot *fsm.Snapshot, now time.Time, match func(api.Token) bool) (tokens []api.Token) {
	for _, t := range snapshot.Tokens(now) {
		if match(t.Token) {
			t.Grants = snapshot.GrantsOfToken(t.Token, now)
			tokens = append(tokens, t.Token)
		}
	}
	slices.SortStableFunc(tokens, func(a, b api.Token) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), a.CreatedAt.Compare(b.CreatedAt))
	})
	return tokens
}

// CreateToken implements api.Tokens.
func (s *Service) CreateToken(ctx context.Context, r api.TokenRequest, w api.WriteMeta) (*api.IssuedToken, error) {
	if err := r.Complete(api.TokenService); err != nil {
		return nil, err
	}
	secret := identity.NewToken(s.keyring.RootPin())
	t := s.newToken(api.TokenService, r.Name, secret, r.For, w)
	grant := api.GrantRequest{Who: t.Holder(), Role: r.Role, Namespace: r.Namespace, For: r.For}
	if _, err := s.newGrant(ctx, grant, w); err != nil {
		return nil, err
	}
	command := &fsm.IssueToken{Token: t, Grant: &fsm.GrantRole{Subject: t.Subject(), GrantRequest: grant}}
	return s.issueToken(ctx, command, secret, w)
}

func (s *Service) tokensOf(snapshot *fsm.Snapshot, subjects ...string) []api.Token {
	among := func(subject string) bool { return slices.Contains(subjects, subject) }
	match := func(t api.Token) bool { return among(t.Subject()) || slices.ContainsFunc(t.Matched, among) }
	return SelectTokens(snapshot, s.replica.Time(), match)
}

// splitByValidity checks tokens from an earlier snapshot against the current state.
func (s *Service) splitByValidity(tokens []api.Token) (valid, revoked []api.Token) {
	for _, t := range tokens {
		if s.TokenValid(t.ID) {
			valid = append(valid, t)
		} else {
			revoked = append(revoked, t)
		}
	}
	return valid, revoked
}

func (s *Service) newToken(kind api.TokenKind, name, secret string, lifetime time.Duration,
	w api.WriteMeta) fsm.StoredToken {
	hash := identity.HashToken(secret)
	if kind == api.TokenCode {
		hash = identity.HashSignInCode(secret)
	}
	now := s.replica.Time().UTC()
	return fsm.StoredToken{Hash: hash, RequestID: w.RequestID, Token: api.Token{
		ID: hash[:tokenIDLength], Kind: kind, Name: name, CreatedBy: w.Who, CreatedAt: now, Expires: now.Add(lifetime),
	}}
}

// issueToken commits a token together with its audit entry, and returns it with its secret.
func (s *Service) issueToken(ctx context.Context, command *fsm.IssueToken, secret string,
	w api.WriteMeta) (*api.IssuedToken, error) {
	if _, err := s.audit.AwaitFiles(ctx, 0); err != nil {
		return nil, api.Errorf(api.CodeUnavailable,
			"new tokens must be audited, but server %s cannot write its audit log: %w", s.replica.Name(), err)
	}
	if command.Invitation == "" && len(command.Token.Matched) == 0 {
		command.Grantor = api.GrantorFrom(ctx)
	}
	t := command.Token.Token
	detail := auditlog.Fields("id", t.ID, "parent", t.Parent,
		"matched", strings.ReplaceAll(strings.Join(t.Matched, ";"), api.SSOSubjectPrefix, ""))
	if command.Grant != nil {
		detail += " " + auditlog.DescribeGrant(command.Grant.GrantRequest)
	}
	if t.Offer != nil {
		detail += " " + auditlog.DescribeGrant(api.GrantRequest{Role: t.Offer.Role, Namespace: t.Offer.Namespace})
	}
	if _, err := s.replica.Apply(command, replica.WithoutRequestID(auditlog.About(w, t.Holder(), detail))); err != nil {
		return nil, err
	}
	snapshot := s.replica.Snapshot()
	t.Grants = snapshot.GrantsOfToken(t, t.CreatedAt)
	return &api.IssuedToken{Token: t, Secret: secret, Address: s.replica.PublicAddress(), Cluster: snapshot.ClusterID(),
		Servers: s.replica.ServerAddresses(), Pin: s.keyring.RootPin(), UI: s.ingress.UIURL(snapshot)}, nil
}

// RevokeTokens implements api.Tokens.
func (s *Service) RevokeTokens(_ context.Context, nameOrID string, w api.WriteMeta) ([]api.Token, error) {
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	own, held := s.signOnSubjects(nameOrID)
	found := SelectTokens(s.replica.Snapshot(), s.replica.Time(), func(t api.Token) bool {
		named := t.Name == nameOrID || t.Subject() == nameOrID
		hasIDPrefix := len(nameOrID) >= minTokenIDPrefix && strings.HasPrefix(t.ID, nameOrID)
		return named || hasIDPrefix || slices.Contains(own, t.Subject())
	})
	command := &fsm.RevokeTokens{Held: held}
	if len(found) == 0 {
		if len(held) == 0 {
			return nil, api.Errorf(api.CodeNotFound, "no valid token has that name or ID. See 'cube token list'")
		}
		// The person has no token left, but may have copied a task's token while they were signed in.
		_, err := s.replica.Apply(command, replica.WithoutRequestID(w))
		return []api.Token{}, err
	}
	command.Subject = found[0].Subject()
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
	held = append(held, grantSubjectsOf(found)...)
	command.Held = slices.Compact(slices.Sorted(slices.Values(held)))
	w = auditlog.About(w, found[0].Holder(), auditlog.Fields("id", command.ID))
	if _, err := s.replica.Apply(command, replica.UserOrigin(w)); err != nil {
		return nil, err
	}
	return found, nil
}

// grantSubjectsOf returns the subjects whose grants could be used with the tokens.
func grantSubjectsOf(tokens []api.Token) (subjects []string) {
	for _, t := range tokens {
		if t.Kind != api.TokenInvitation && t.Kind != api.TokenCode {
			subjects = append(subjects, t.Subject())
			subjects = append(subjects, t.Matched...)
		}
	}
	return subjects
}
