package server

import (
	"testing"
	"time"

	"cube/api"
	"cube/internal/memnet"
)

func (m *member) inviteAlice(role api.AccessRole) *api.IssuedToken {
	t := m.cluster.t
	t.Helper()
	invitation, err := m.InviteUser(asOwner(), api.TokenRequest{Name: "alice", Role: role}, api.WriteMeta{})
	if err != nil {
		t.Fatal(err)
	}
	return invitation
}

func (m *member) logIn(invitation *api.IssuedToken) *api.IssuedToken {
	t := m.cluster.t
	t.Helper()
	login, err := m.Login(api.WithCaller(t.Context(), api.Caller{TokenID: invitation.ID}), api.WriteMeta{})
	if err != nil {
		t.Fatal(err)
	}
	return login
}

func TestAttackLoginAfterLastRole(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		m := leaderOf(newCluster(t).start(1, "s1", t.TempDir(), nil))
		const revoke = "POST /v1/access/grants/revoke"
		root := m.as("root")
		login := m.logIn(m.inviteAlice(api.RoleViewer))
		admin := m.inviteAlice(api.RoleAdmin)
		if len(admin.Existing) != 1 || admin.Existing[0].ID != login.ID {
			t.Errorf("existing logins: %+v", admin.Existing)
		}
		root.expect(200, admin.ID, revoke, api.RevokeRequest{Who: "alice", Role: api.RoleAdmin})
		spare := m.inviteAlice("")
		root.expect(200, login.ID, revoke, api.RevokeRequest{Who: "alice"})
		if m.TokenValid(login.ID) || m.TokenValid(spare.ID) {
			t.Error("a token has outlived the last role")
		}

		login = m.logIn(m.inviteAlice(api.RoleViewer))
		root.expect(200, "", "POST /v1/access/grants",
			api.GrantRequest{Who: "alice", Role: api.RoleViewer, For: time.Second})
		time.Sleep(2 * time.Second)
		if admin = m.inviteAlice(api.RoleAdmin); m.TokenValid(login.ID) || len(admin.Revoked) != 1 {
			t.Errorf("the old login was not revoked: %+v", admin)
		}
	})
}

func TestAttackRoleOfUnusedInvitation(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		m := leaderOf(newCluster(t).start(1, "s1", t.TempDir(), nil))
		root := m.as("root")
		m.inviteAlice(api.RoleAdmin)
		root.expect(200, "", "POST /v1/access/tokens/alice/revoke", "")
		root.expect(200, "", "POST /v1/access/invitations",
			api.TokenRequest{Name: "alice", Role: api.RoleOperator, For: time.Second})
		time.Sleep(2 * time.Second)
		if got := m.logIn(m.inviteAlice(api.RoleViewer)).Grants; len(got) != 1 || got[0].Role != api.RoleViewer {
			t.Errorf("got %+v, want only viewer", got)
		}
	})
}

func TestGrantRequiresExistingToken(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		m := leaderOf(newCluster(t).start(1, "s1", t.TempDir(), nil))
		root, grant := m.as("root"), api.GrantRequest{Who: "token:ci", Role: api.RoleAdmin}
		root.expect(404, "cube token list", "POST /v1/access/grants", grant)
		root.expect(200, "", "POST /v1/access/tokens", api.TokenRequest{Name: "ci", Role: api.RoleCI})
		root.expect(200, "", "POST /v1/access/grants", grant)
	})
}
