package server

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/fsm"
)

// Permissions returns the caller's permissions according to this server's state.
func (s *Server) Permissions(c api.Caller) *api.Permissions {
	if c.Owner {
		return &api.Permissions{Who: c.Grantee(), Owner: true}
	}
	return &api.Permissions{Who: c.Grantee(), Grants: s.machine.Snapshot().GrantsOf(c.Subject, time.Now())}
}

// GrantsChanged returns a channel that is closed when any grant changes.
func (s *Server) GrantsChanged() <-chan struct{} {
	return s.machine.Watch(fsm.WatchKey{Table: fsm.TableGrants})
}

// ListGrants implements api.Access.
func (s *Server) ListGrants(ctx context.Context, q api.Query) ([]api.Grant, api.ReadMeta, error) {
	return read(ctx, s, q, lookup[[]api.Grant]{
		keys: staticKeys(fsm.WatchKey{Table: fsm.TableGrants}),
		get: func(snapshot *fsm.Snapshot) ([]api.Grant, error) {
			all := snapshot.Grants(time.Now())
			slices.SortStableFunc(all, func(a, b api.Grant) int { return cmp.Compare(a.Who, b.Who) })
			return slices.DeleteFunc(all, func(g api.Grant) bool { return !strings.HasPrefix(g.Who, q.Prefix) }), nil
		},
	})
}

// newGrant validates and authorizes a request, and returns the requested grant.
func (s *Server) newGrant(ctx context.Context, r api.GrantRequest, w api.WriteMeta) (api.Grant, error) {
	if err := cmp.Or(r.Check(), s.checkWrite(w)); err != nil {
		return api.Grant{}, err
	}
	to, err := s.resolveGrantee(ctx, r.Who)
	if err != nil {
		return api.Grant{}, err
	}
	g := api.Grant{Subject: to.Subject, Who: to.Grantee(), Role: r.Role, Namespace: r.Namespace, By: w.Who,
		At: time.Now().UTC()}
	if r.For > 0 {
		g.Expires = g.At.Add(r.For)
	}
	return g, api.PermissionsFrom(ctx).MayGrant(g)
}

// GrantRole implements api.Access.
func (s *Server) GrantRole(ctx context.Context, r api.GrantRequest, w api.WriteMeta) (*api.Grant, error) {
	g, err := s.newGrant(ctx, r, w)
	if err != nil {
		return nil, err
	}
	name, isToken := strings.CutPrefix(g.Subject, "token:")
	if isToken && len(tokensOf(s.machine.Snapshot(), g.Subject)) == 0 {
		return nil, api.Errorf(api.CodeNotFound, "token %q not found. See 'cube token list'", name)
	}
	r.Who = g.Who
	if _, err := s.proposer.apply(&fsm.GrantRole{Subject: g.Subject, GrantRequest: r}, userOrigin(w)); err != nil {
		return nil, err
	}
	for _, stored := range s.machine.Snapshot().GrantsOf(g.Subject, time.Time{}) {
		if stored.Role == g.Role && stored.Namespace == g.Namespace {
			return &stored, nil
		}
	}
	return nil, api.Errorf(api.CodeConflict, "the role was granted, but has since been revoked")
}

// RevokeRoles implements api.Access.
func (s *Server) RevokeRoles(ctx context.Context, r api.RevokeRequest, w api.WriteMeta) (*api.Revocation, error) {
	if err := cmp.Or(r.Check(), s.checkWrite(w)); err != nil {
		return nil, err
	}
	subjects, err := s.subjectsToRevoke(ctx, r.Who)
	if err != nil {
		return nil, err
	}
	out := &api.Revocation{}
	before := s.machine.Snapshot()
	for _, g := range before.Grants(time.Now()) {
		switch {
		case !slices.Contains(subjects, g.Subject):
		case r.Selects(g):
			out.Revoked = append(out.Revoked, g)
		default:
			out.Remaining = append(out.Remaining, g)
		}
	}
	if _, err := s.proposer.apply(&fsm.RevokeRoles{Subjects: subjects, RevokeRequest: r}, userOrigin(w)); err != nil {
		return nil, err
	}
	_, out.Tokens = s.splitByValidity(tokensOf(before, subjects...))
	return out, nil
}

// subjectsToRevoke returns the subject that the given name currently refers to, plus any subjects whose grants are
// listed under that name. These can differ if a local account or its server has been renamed, replaced or removed.
func (s *Server) subjectsToRevoke(ctx context.Context, who string) (subjects []string, err error) {
	names := []string{who}
	if caller, _ := api.CallerFrom(ctx); caller.Method == api.AuthSocket {
		names = append(names, who+"@"+caller.From)
	}
	current, err := s.resolveGrantee(ctx, who)
	if err == nil {
		subjects = append(subjects, current.Subject)
	}
	for _, g := range s.machine.Snapshot().Grants(time.Now()) {
		if slices.Contains(names, g.Who) && !slices.Contains(subjects, g.Subject) {
			subjects = append(subjects, g.Subject)
		}
	}
	if len(subjects) == 0 {
		return nil, err
	}
	return subjects, nil
}

// ExplainAccess implements api.Access.
func (s *Server) ExplainAccess(ctx context.Context, q api.AccessQuery) (d *api.AccessDecision, err error) {
	if err := q.Check(); err != nil {
		return nil, err
	}
	about, _ := api.CallerFrom(ctx)
	if own := about.Grantee(); q.Who != own && q.Who+"@"+about.From != own {
		if about.Browser {
			return nil, api.Errorf(api.CodeForbidden,
				"you can only check your own access from a browser: use 'cube access why'")
		}
		if err := api.PermissionsFrom(ctx).Require(api.CapAccess, api.AllNamespaces); err != nil {
			return nil, err
		}
		if about, err = s.resolveGrantee(ctx, q.Who); err != nil {
			return nil, err
		}
	}
	return s.Permissions(about).Explain(q.Capability, q.Namespace), nil
}

// WhoAmI implements api.Access.
func (s *Server) WhoAmI(ctx context.Context) (*api.CallerInfo, error) {
	caller, _ := api.CallerFrom(ctx)
	p := api.PermissionsFrom(ctx)
	return &api.CallerInfo{Caller: caller, Grants: p.Grants, Capabilities: p.ByNamespace()}, nil
}
