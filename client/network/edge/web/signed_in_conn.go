package web

import (
	"net/http"
	"strings"
)

// signsIn reports whether a request uses a scheme that authenticates its whole connection (RFC 4559).
func signsIn(r *http.Request) bool {
	for _, value := range r.Header["Authorization"] {
		for _, scheme := range [...]string{"NTLM", "Negotiate", "Nego2", "Kerberos"} {
			if len(value) >= len(scheme) && strings.EqualFold(value[:len(scheme)], scheme) {
				return true
			}
		}
	}
	return false
}

// connFor returns the client's own connection to the instance if it has one, and otherwise one from the pool.
func (x *exchange) connFor(out *http.Request, p *pool) (*instanceConn, error) {
	name := x.serverName(out)
	own := &x.client.signedIn
	kept := own.Load()
	sameInstance := kept != nil && kept.pool == p && kept.serverName == name
	if sameInstance && own.CompareAndSwap(kept, nil) {
		if kept.quiet() {
			return kept, nil
		}
		kept.close()
	}
	c, err := p.get(out.Context(), name, x.route.timeout())
	if err == nil && signsIn(out) {
		c.signedIn = true
		// A proxy sends the requests of many visitors over one connection.
		if !x.cameThroughProxy() {
			c.owner = x.client
			c.owner.paidForSignIn.Do(func() {
				c.owner.account.AddSockets(1)
				c.owner.account.Add(forwardBytes)
			})
		}
	}
	return c, err
}

func (x *exchange) cameThroughProxy() bool {
	if x.origin.trusted {
		return true
	}
	h := x.in.Header
	return h["Via"] != nil || h["X-Forwarded-For"] != nil || h["Forwarded"] != nil
}

// release makes an idle connection available to those who may use it.
func (c *instanceConn) release() {
	switch {
	case !c.signedIn:
		c.pool.put(c)
	case c.owner == nil:
		c.close()
	default:
		c.owner.keep(c)
	}
}

// keep replaces the client's own connection to an instance. conn may be nil.
func (c *clientConn) keep(conn *instanceConn) {
	if old := c.signedIn.Swap(conn); old != nil {
		old.close()
	}
	if conn != nil && c.closed.Err() != nil {
		c.keep(nil)
	}
}
