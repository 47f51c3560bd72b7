package cubetest

import (
	"cube/api"
	"cube/api/rest"
)

// WithRole returns a client for the current leader whose token has only the given role. An empty namespace means all.
// Call it at most once for each role.
func (c *Cluster) WithRole(role api.AccessRole, namespace string) *rest.Client {
	c.t.Helper()
	token, err := c.Up().CreateToken(c.t.Context(),
		api.TokenRequest{Name: "with-" + string(role), Role: role, Namespace: namespace}, api.WriteMeta{})
	if err != nil {
		c.t.Fatal(err)
	}
	return rest.NewTransportClient(bearer{c, c.Leader().IP + ":5555", token.Secret})
}
