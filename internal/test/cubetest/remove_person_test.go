package cubetest

import (
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/api/rest"
	"cube/internal/test/memnet"
)

func TestRemovePerson(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 0)
		ctx, w := t.Context(), api.WriteMeta{}
		as := func(token *api.IssuedToken, err error) *rest.Client {
			return c.withToken(c.Leader(), c.issued(token, err))
		}
		admin := func(name string, lifetime time.Duration) api.TokenRequest {
			return api.TokenRequest{Name: name, Role: api.RoleAdmin, For: lifetime}
		}
		revoke := func(r api.RevokeRequest, wantLeft string) *api.Revocation {
			t.Helper()
			out, err := c.Up().RevokeRoles(ctx, r, w)
			if err != nil {
				t.Fatal(err)
			}
			tokens, _, err := c.Up().ListTokens(ctx, api.Query{Prefix: "x-"})
			var left []string
			for _, token := range tokens {
				left = append(left, strings.TrimPrefix(token.Name, "x-"))
			}
			if got := strings.Join(left, " "); got != wantLeft {
				t.Fatalf("after %+v, the tokens are %q (%v), want %q", r, got, err, wantLeft)
			}
			return out
		}

		ada := as(c.withToken(c.Leader(), c.userInvitation("x-ada")).Login(ctx, w))
		as(as(ada.CreateCode(ctx, api.CodeRequest{}, w)).SignIn(ctx, w))
		as(ada.CreateCode(ctx, api.CodeRequest{}, w))
		as(ada.InviteUser(ctx, admin("x-unused", 0), w))
		as(ada.InviteUser(ctx, api.TokenRequest{Name: "x-code", Role: api.RoleAdmin, Browser: true}, w))
		bob := as(as(ada.InviteUser(ctx, admin("x-bob", 0), w)).Login(ctx, w))
		as(bob.CreateToken(ctx, admin("x-bobs", 0), w))
		// Ada covers her tracks: she revokes the token that made another, and its name is used again.
		child := as(as(ada.CreateToken(ctx, admin("x-parent", 0), w)).CreateToken(ctx, admin("x-child", time.Hour), w))
		c.revokeTokens("x-parent")
		c.serviceToken("x-parent", 0)
		if _, err := child.InviteMachines(ctx, api.NodeInvitationRequest{}, w); err != nil {
			t.Fatal(err)
		}
		if _, err := ada.GrantRole(ctx, api.GrantRequest{Who: "x-ada", Role: api.RoleViewer}, w); err != nil {
			t.Fatal(err)
		}

		revoke(api.RevokeRequest{Who: "x-ada", Role: api.RoleViewer, Namespace: "*"},
			"ada ada ada bob bobs child code parent unused")
		out := revoke(api.RevokeRequest{Who: "x-ada", KeepTokens: true}, "bob bobs child parent")
		if len(out.Tokens) != 5 || len(out.NodeInvitations) != 1 || len(out.Kept.Tokens) != 2 ||
			len(out.Kept.Grants) != 1 || out.Kept.Grants[0].Who != "x-bob" {
			t.Errorf("the response is %+v", out)
		}

		ended := make(chan error)
		go func() {
			_, _, err := child.ListJobs(ctx, api.Query{Index: 1 << 60, Wait: time.Minute})
			ended <- err
		}()
		time.Sleep(time.Second)
		revoke(api.RevokeRequest{Who: "x-ada"}, "bob bobs parent")
		if <-ended == nil {
			t.Error("an open request has outlived its token")
		}
		if _, err := c.Up().RevokeRoles(ctx, api.RevokeRequest{Who: "x-ada"}, w); api.CodeOf(err) != api.CodeNotFound {
			t.Errorf("with nothing left to revoke: %v", err)
		}
	})
}
