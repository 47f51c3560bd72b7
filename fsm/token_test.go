package fsm

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"cube/api"
)

func (c *cluster) token(id string, kind api.TokenKind, requestID string) *IssueToken {
	return &IssueToken{Token: StoredToken{Hash: id, RequestID: requestID, Token: api.Token{
		ID: id, Kind: kind, Name: "a", Expires: time.Unix(0, c.at).UTC().Add(api.LoginLifetime),
	}}}
}

// validTokens returns the IDs of the tokens that are valid after saving and restoring the state.
func (c *cluster) validTokens(t *testing.T) (ids []string) {
	restored := New()
	if err := restored.Restore(bytes.NewReader(persisted(t, c.m.Snapshot()))); err != nil {
		t.Fatal(err)
	}
	for _, token := range restored.Snapshot().Tokens(time.Unix(0, c.at)) {
		ids = append(ids, token.ID)
	}
	return ids
}

func TestServiceTokenNames(t *testing.T) {
	c := newCluster(t)
	c.ok(&GrantRole{Subject: "token:a", GrantRequest: api.GrantRequest{Role: api.RoleAdmin}})
	c.ok(c.token("1", api.TokenService, "request"))
	equal(t, "inherited grants", len(c.m.Snapshot().Grants(time.Time{})), 0)
	c.refused(api.CodeConflict, c.token("2", api.TokenService, ""))
	c.ok(c.token("3", api.TokenService, "request"))
	equals(t, "after a retry", c.validTokens(t), []string{"3"})
	c.wait(api.LoginLifetime)
	c.ok(c.token("4", api.TokenService, ""))
	equal(t, "rows after expiry", c.m.Snapshot().tokens.Len(), 1)
}

func TestLoginRenewal(t *testing.T) {
	c := newCluster(t)
	c.ok(c.token("service", api.TokenService, ""))
	c.ok(c.token("invitation", api.TokenInvitation, ""))
	login := c.token("login", api.TokenLogin, "")
	login.Invitation = "invitation"
	c.ok(login)
	c.refused(api.CodeUnauthenticated, login)
	for range 3 {
		c.wait(api.LoginLifetime / 2)
		c.ok(&RenewLogin{ID: "login"})
		c.ok(&RenewLogin{ID: "service"})
	}
	equals(t, "in use", c.validTokens(t), []string{"login"})
	c.wait(api.LoginLifetime)
	c.ok(&RenewLogin{ID: "login"})
	equals(t, "unused", c.validTokens(t), nil)
}

func TestBrowserTokenIsNeverRenewed(t *testing.T) {
	c := newCluster(t)
	c.ok(c.token("invitation", api.TokenInvitation, ""))
	c.ok(c.token("code", api.TokenCode, ""))
	browser := c.token("browser", api.TokenBrowser, "")
	browser.Token.Expires = time.Unix(0, c.at).UTC().Add(api.BrowserLifetime)
	browser.Invitation = "invitation"
	c.refused(api.CodeUnauthenticated, browser)
	login := c.token("login", api.TokenLogin, "")
	login.Invitation = "code"
	c.refused(api.CodeUnauthenticated, login)
	browser.Invitation = "code"
	c.ok(browser)
	c.wait(api.BrowserLifetime / 2)
	c.ok(&RenewLogin{ID: "browser"})
	equals(t, "halfway", c.validTokens(t), []string{"browser", "invitation"})
	c.wait(api.BrowserLifetime / 2)
	equals(t, "at the end", c.validTokens(t), []string{"invitation"})
}

func TestCodesAreLimitedPerSubject(t *testing.T) {
	c := newCluster(t)
	for i := range 2 * maxBrowserTokens {
		code := c.token(fmt.Sprintf("%03d", i), api.TokenCode, "")
		code.Token.CreatedAt = time.Unix(int64(i), 0).UTC()
		if i == 0 {
			code.Token.Name = "other"
		}
		c.ok(code)
	}
	equals(t, "oldest codes", c.validTokens(t)[:2], []string{"000", fmt.Sprintf("%03d", maxBrowserTokens)})
}

// The servers authorize a request before its entry is in the log, so the entry may follow the caller's removal.
func TestRemovedPersonGivesNoAccess(t *testing.T) {
	c := newCluster(t)
	const ada = "user:ada"
	admin := api.GrantRequest{Role: api.RoleAdmin}
	c.ok(&GrantRole{Subject: ada, GrantRequest: admin})
	token := c.token("1", api.TokenService, "")
	token.Grantor = ada
	c.ok(token)
	c.ok(&InviteMachines{Grantor: ada, Invitation: api.NodeInvitation{ID: "i", Role: api.RoleClient, Remaining: 2,
		Expires: token.Token.Expires}})
	c.ok(&AcceptMember{Member: api.MemberKey{ID: "m1", Role: api.RoleClient}, Invitation: "i"})
	equal(t, "the machine's sponsor", c.m.Snapshot().MemberKey("m1").Sponsor, ada)

	c.ok(&RevokeRoles{Subjects: []string{ada}})
	c.refused(api.CodeRoleEnded, token)
	c.refused(api.CodeRoleEnded, &GrantRole{Subject: ada, Grantor: ada, GrantRequest: admin})
	c.refused(api.CodeRoleEnded, &InviteMachines{Grantor: ada})
	c.refused(api.CodeRoleEnded, &AcceptMember{Member: api.MemberKey{ID: "m2"}, Grantor: ada})
	c.refused(api.CodeForbidden, &AcceptMember{Member: api.MemberKey{ID: "m2", Role: api.RoleClient}, Invitation: "i"})
	equals(t, "tokens", c.validTokens(t), nil)
}
