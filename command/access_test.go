package command

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"cube/api"
	"cube/command/cli"
)

// namespaceEcho is a cluster that refuses to grant roles. Its errors contain the requested namespace.
type namespaceEcho struct{ api.Cluster }

func (namespaceEcho) GrantRole(_ context.Context, r api.GrantRequest, _ api.WriteMeta) (*api.Grant, error) {
	return nil, api.Errorf(api.CodeInvalid, "namespace %q", r.Namespace)
}

func (namespaceEcho) CreateToken(_ context.Context, r api.TokenRequest, _ api.WriteMeta) (*api.IssuedToken, error) {
	return nil, api.Errorf(api.CodeInvalid, "namespace %q", r.Namespace)
}

func (c namespaceEcho) InviteUser(ctx context.Context, r api.TokenRequest, w api.WriteMeta) (*api.IssuedToken, error) {
	return c.CreateToken(ctx, r, w)
}

func TestRoleNamespaceFromEnvironment(t *testing.T) {
	for line, want := range map[string]string{
		"token create x -role ci":           "shop",
		"access invite x -role ci":          "shop",
		"access invite x":                   "",
		"access grant x ci":                 "shop",
		"access grant x ci -namespace blog": "blog",
	} {
		p := newTerminal(t, namespaceEcho{})
		p.env[cli.NamespaceVariable] = "shop"
		p.cube(1, strings.Fields(line)...)
		p.complains(fmt.Sprintf("namespace %q", want))
	}
}

// shopDeveloper is a cluster in which the caller only has a role in the namespace shop.
type shopDeveloper struct{ jobNames }

func (shopDeveloper) WhoAmI(context.Context) (*api.CallerInfo, error) {
	return &api.CallerInfo{Caller: api.Caller{Subject: "user:alice"},
		Grants: []api.Grant{{Role: api.RoleDeveloper, Namespace: "shop"}}}, nil
}

func TestListInNamespaceWithoutRole(t *testing.T) {
	p := newTerminal(t, shopDeveloper{})
	p.cube(0, "task", "status", "-namespace", "shop")
	p.cube(1, "task", "status", "-namespace", "pay")
	p.complains("Ask an administrator to run 'cube access grant alice viewer -namespace pay'")
	p.cube(1, "secret", "list", "-namespace", "default")
	p.complains("use -namespace shop or set CUBE_NAMESPACE=shop. Otherwise, ask")
}

// ClusterStatus fails, which must not keep 'cube status' from listing jobs.
func (shopDeveloper) ClusterStatus(context.Context, api.Query) (*api.ClusterStatus, api.ReadMeta, error) {
	return nil, api.ReadMeta{}, api.Errorf(api.CodeUnavailable, "no answer")
}
