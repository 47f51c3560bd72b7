package server

import (
	"context"
	"fmt"
	"os/user"
	"strconv"
	"strings"

	"cube/api"
	"cube/internal/local"
)

// resolveGrantee returns the caller that a name such as alice, token:ci, unix:bob or unix:bob@s1 refers to.
func (s *Server) resolveGrantee(ctx context.Context, who string) (api.Caller, error) {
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
		"unknown prefix %.20q: use NAME for a person, token:NAME for a token or unix:NAME for a local user", kind+":")
}

// resolveLocalUser looks up a Unix user on the server that has the account, since user IDs differ from machine to
// machine.
func (s *Server) resolveLocalUser(ctx context.Context, text string) (api.Caller, error) {
	name, server := text, ""
	if at := strings.LastIndexByte(text, '@'); at >= 0 {
		name, server = text[:at], text[at+1:]
	}
	if caller, _ := api.CallerFrom(ctx); server == "" && caller.Method == api.AuthSocket {
		_, server, _ = strings.Cut(caller.Subject, "@")
	}
	var ids []string
	for _, peer := range s.node.Servers() {
		if id := string(peer.ID); server == "" || server == id || server == s.serverName(id) {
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
	ctx, cancel := context.WithTimeout(ctx, peerCallTimeout)
	defer cancel()
	server = s.serverName(ids[0])
	u, err := s.accessPeer(ids[0]).LookupUser(ctx, &name)
	if err != nil {
		return api.Caller{}, fmt.Errorf("server %s: %w", server, err)
	}
	return api.LocalCaller(*u, ids[0], server), nil
}

// LookupUser implements api.AccessPeer. A numeric user ID is accepted even without an entry in /etc/passwd, which
// doesn't list users from a directory service.
func (s *Server) LookupUser(_ context.Context, name *string) (*api.LocalUser, error) {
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
	return &api.LocalUser{Name: local.UserName(uid), UID: uid, Owner: local.IsOwner(uid)}, nil
}

// accessPeer returns the server with the given ID, which may be this one.
func (s *Server) accessPeer(id string) api.AccessPeer {
	if id == s.cfg.ID {
		return s
	}
	return s.peer(id)
}
