package access

import (
	"cmp"
	"context"
	"fmt"
	"os/user"
	"slices"
	"strconv"
	"strings"
	"time"

	"cube/agent/server/core/peers"
	"cube/agent/server/core/replica"
	"cube/api"
	"cube/fsm"
	"cube/internal/model"
	"cube/internal/protocol/local"
)

// Permissions returns the caller's permissions according to this server's state.
func (s *Service) Permissions(c api.Caller) *api.Permissions {
	if c.Owner {
		return &api.Permissions{Who: c.Grantee(), Owner: true}
	}
	return &api.Permissions{Who: c.Grantee(), Task: c.Task, Grants: s.grantsOf(c),
		HostNamespaces: s.replica.Snapshot().HostNamespaces()}
}

// GrantsChanged returns a channel that is closed when any grant changes, or a namespace's host access.
func (s *Service) GrantsChanged() <-chan struct{} {
	return s.replica.Watch(fsm.WatchKey{Table: fsm.TableGrants})
}

// ListGrants implements api.Access.
func (s *Service) ListGrants(ctx context.Context, q api.Query) ([]api.Grant, api.ReadMeta, error) {
	return replica.Read(ctx, s.replica, q, replica.Lookup[[]api.Grant]{
		Keys: replica.StaticKeys(fsm.WatchKey{Table: fsm.TableGrants}),
		Get: func(snapshot *fsm.Snapshot) ([]api.Grant, error) {
			all := snapshot.Grants(s.replica.Time())
			for i, g := range all {
				all[i].Suspended = snapshot.Settings().Suspends(g)
			}
			slices.SortStableFunc(all, func(a, b api.Grant) int { return cmp.Compare(a.Who, b.Who) })
			return slices.DeleteFunc(all, func(g api.Grant) bool { return !strings.HasPrefix(g.Who, q.Prefix) }), nil
		},
	})
}

// newGrant validates and authorizes a request, and returns the requested grant.
func (s *Service) newGrant(ctx context.Context, r api.GrantRequest, w api.WriteMeta) (api.Grant, error) {
	if err := r.Check(); err != nil {
		return api.Grant{}, err
	}
	if err := s.replica.CheckWrite(w); err != nil {
		return api.Grant{}, err
	}
	to, err := s.resolveGrantee(ctx, r.Who)
	if err != nil {
		return api.Grant{}, err
	}
	g := api.Grant{Subject: to.Subject, Who: to.Grantee(), Role: r.Role, Namespace: r.Namespace, By: w.Who,
		At: s.replica.Time().UTC()}
	if r.For > 0 {
		g.Expires = g.At.Add(r.For)
	}
	return g, api.PermissionsFrom(ctx).MayGrant(g)
}

// GrantRole implements api.Access.
func (s *Service) GrantRole(ctx context.Context, r api.GrantRequest, w api.WriteMeta) (*api.Grant, error) {
	g, err := s.newGrant(ctx, r, w)
	if err != nil {
		return nil, err
	}
	if err := s.checkClaims(g.Who); err != nil {
		return nil, err
	}
	name, isToken := strings.CutPrefix(g.Subject, api.ServiceTokenPrefix)
	if isToken && len(s.tokensOf(s.replica.Snapshot(), g.Subject)) == 0 {
		return nil, api.Errorf(api.CodeNotFound, "token %q not found. See 'cube token list'", name)
	}
	r.Who = g.Who
	command := &fsm.GrantRole{Subject: g.Subject, Grantor: api.GrantorFrom(ctx), GrantRequest: r}
	if _, err := s.replica.Apply(command, replica.UserOrigin(w)); err != nil {
		return nil, err
	}
	for _, stored := range s.replica.Snapshot().GrantsOf(g.Subject, time.Time{}) {
		if stored.Role == g.Role && stored.Namespace == g.Namespace {
			return &stored, nil
		}
	}
	return nil, api.Errorf(api.CodeConflict, "the role was granted, but has since been revoked")
}

// RevokeRoles implements api.Access.
func (s *Service) RevokeRoles(ctx context.Context, r api.RevokeRequest, w api.WriteMeta) (*api.Revocation, error) {
	if err := r.Check(); err != nil {
		return nil, err
	}
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	subjects, err := s.subjectsToRevoke(ctx, r.Who)
	if err != nil {
		return nil, err
	}
	var own, held []string
	if r.Role == "" && r.Namespace == "" {
		own, held = s.signOnSubjects(r.Who)
	}
	if len(held) > 0 {
		w.RequestID = "" // A retry finds other subjects, and does no harm.
	}
	subjects = append(subjects, own...)
	out := &api.Revocation{}
	before := s.replica.Snapshot()
	for _, g := range before.Grants(s.replica.Time()) {
		if !slices.Contains(subjects, g.Subject) {
			continue
		}
		if r.Selects(g) {
			out.Revoked = append(out.Revoked, g)
		} else {
			out.Remaining = append(out.Remaining, g)
		}
	}
	command := &fsm.RevokeRoles{Subjects: subjects, Held: held, RevokeRequest: r}
	if _, err := s.replica.Apply(command, replica.UserOrigin(w)); err != nil {
		return nil, err
	}
	after := s.replica.Snapshot()
	sponsored := sponsoredBy(before, s.replica.Time(), subjects)
	_, out.Tokens = s.splitByValidity(append(s.tokensOf(before, subjects...), sponsored.Tokens...))
	out.NodeInvitations = slices.DeleteFunc(sponsored.NodeInvitations, func(i api.NodeInvitation) bool {
		return after.NodeInvitation(i.ID) != nil
	})
	out.NewTaskTokens = after.JobsWithNewTokens(before.Index())
	out.Kept = sponsoredBy(after, s.replica.Time(), subjects)
	return out, nil
}

// sponsoredBy returns the access that others have received from the subjects.
func sponsoredBy(snapshot *fsm.Snapshot, now time.Time, subjects []string) (out api.Sponsored) {
	among := func(subject string) bool { return slices.Contains(subjects, subject) }
	out.Tokens = SelectTokens(snapshot, now, func(t api.Token) bool { return among(t.Sponsor) && !among(t.Subject()) })
	for _, g := range snapshot.Grants(now) {
		listed := func(t api.Token) bool { return t.Kind == api.TokenService && t.Subject() == g.Subject }
		sponsored := among(g.Sponsor) && !among(g.Subject)
		if sponsored && !slices.ContainsFunc(out.Tokens, listed) {
			out.Grants = append(out.Grants, g)
		}
	}
	for i := range snapshot.NodeInvitations() {
		if among(i.Sponsor) && now.Before(i.Expires) {
			out.NodeInvitations = append(out.NodeInvitations, *i)
		}
	}
	for m := range snapshot.MemberKeys() {
		if !among(m.Sponsor) || m.Revoked {
			continue
		}
		machine := m.Public()
		if n := snapshot.Node(m.ID); n != nil {
			machine.Name = n.Name // It may have been renamed.
		}
		out.Machines = append(out.Machines, machine)
	}
	return out
}

// subjectsToRevoke returns the subject that the given name currently refers to, plus any subjects whose grants are
// listed under that name. These can differ if a local account or its server has been renamed, replaced or removed,
// or if a provider has another issuer.
func (s *Service) subjectsToRevoke(ctx context.Context, who string) (subjects []string, err error) {
	names := []string{who}
	if caller, _ := api.CallerFrom(ctx); caller.Method == api.AuthSocket {
		names = append(names, who+"@"+caller.From)
	}
	current, err := s.resolveGrantee(ctx, who)
	if err == nil {
		subjects = append(subjects, current.Subject)
	}
	if err == nil && api.IsClaimSet(who) {
		names = append(names, current.Name)
	}
	for _, g := range s.replica.Snapshot().Grants(s.replica.Time()) {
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
func (s *Service) ExplainAccess(ctx context.Context, q api.AccessQuery) (d *api.AccessDecision, err error) {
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
		about, err = s.resolveGrantee(ctx, q.Who)
		if err != nil {
			return nil, err
		}
	}
	return s.Permissions(about).Explain(q.Capability, q.Namespace), nil
}

// WhoAmI implements api.Access.
func (s *Service) WhoAmI(ctx context.Context) (*api.CallerInfo, error) {
	caller, _ := api.CallerFrom(ctx)
	p := api.PermissionsFrom(ctx)
	return &api.CallerInfo{Caller: caller, Grants: p.Grants, Capabilities: p.ByNamespace(),
		LockedOutOf: p.LockedOutOf()}, nil
}

// resolveGrantee returns the caller that a name such as alice, token:ci, unix:bob or unix:bob@s1 refers to.
func (s *Service) resolveGrantee(ctx context.Context, who string) (api.Caller, error) {
	if api.IsClaimSet(who) {
		set, err := api.ParseClaimSet(who)
		// An unknown provider is no error here. GrantRole refuses it.
		provider, _ := s.replica.Snapshot().Settings().Provider(set.Provider)
		return api.Caller{Name: set.String(), Subject: provider.GrantSubject(set.String())}, err
	}
	kind, name, hasKind := strings.Cut(who, ":")
	if !hasKind {
		kind, name = "user", who
	}
	switch kind {
	case "unix":
		return s.resolveLocalUser(ctx, name)
	case "user", "token":
		if err := api.CheckName(name); err != nil {
			return api.Caller{}, api.Errorf(api.CodeInvalid, "%s name %.20q %w", kind, name, err)
		}
		return api.Caller{Name: name, Subject: kind + ":" + name, Method: api.AuthToken}, nil
	}
	return api.Caller{}, api.Errorf(api.CodeInvalid,
		"invalid name %.40q: use NAME for a person, token:NAME for a token, unix:NAME for a local user or PROVIDER:CLAIM=VALUE for single sign-on",
		who)
}

// resolveLocalUser looks up a Unix user on the server that has the account, since user IDs differ from machine to
// machine.
func (s *Service) resolveLocalUser(ctx context.Context, text string) (api.Caller, error) {
	name, server, _ := strings.CutLast(text, "@")
	if caller, _ := api.CallerFrom(ctx); server == "" && caller.Method == api.AuthSocket {
		_, server, _ = strings.Cut(caller.Subject, "@")
	}
	var ids []string
	for _, peer := range s.replica.Servers() {
		if id := string(peer.ID); server == "" || server == id || server == s.replica.ServerName(id) {
			ids = append(ids, id)
		}
	}
	switch {
	case len(ids) == 0:
		return api.Caller{}, api.Errorf(api.CodeNotFound, "server %.80q not found. See 'cube server members'", server)
	case len(ids) > 1:
		return api.Caller{}, api.Errorf(api.CodeAmbiguous,
			"local users are specific to a server: use unix:%.40s@SERVER with the server's name or full ID", name)
	}
	ctx, cancel := context.WithTimeout(ctx, peers.CallTimeout)
	defer cancel()
	server = s.replica.ServerName(ids[0])
	lookUp := s.LookupUser
	if ids[0] != s.replica.ID() {
		lookUp = s.peers.Peer(ids[0]).LookupUser
	}
	u, err := lookUp(ctx, &name)
	if err != nil {
		return api.Caller{}, fmt.Errorf("server %s: %w", server, err)
	}
	return model.LocalCaller(*u, ids[0], server), nil
}

// LookupUser implements rpc.AccessPeer. A numeric user ID is accepted even without an entry in /etc/passwd, which
// doesn't list users from a directory service.
func (s *Service) LookupUser(_ context.Context, name *string) (*model.LocalUser, error) {
	id := *name
	if u, err := user.Lookup(*name); err == nil {
		id = u.Uid
	}
	n, err := strconv.ParseUint(id, 10, 32)
	if err != nil {
		return nil, api.Errorf(api.CodeNotFound, "local user %.40q not found: check the name, or use the numeric ID",
			*name)
	}
	uid := int(n)
	return &model.LocalUser{Name: local.UserName(uid), UID: uid, Owner: local.IsOwner(uid)}, nil
}
