package api

import (
	"context"
)

// AuthMethod is the method used to authenticate a caller.
type AuthMethod string

const (
	AuthSocket      AuthMethod = "socket"      // the user was identified by Unix socket peer credentials
	AuthToken       AuthMethod = "token"       // the request carried a bearer token
	AuthCertificate AuthMethod = "certificate" // another server made the request on its own behalf
	AuthNone        AuthMethod = "none"        // a stranger, who can only use single sign-on
)

// Caller is the authenticated sender of an API request. The first server that receives the request identifies the
// caller. Handlers get the result from CallerFrom and never look at headers.
type Caller struct {
	Name    string // recorded with every change, for example "alice" or "root@s1"
	Subject string // the ID used in grants; unlike Name, it is unique across methods and servers
	Method  AuthMethod
	TokenID string `json:",omitempty"` // set if Method is AuthToken
	From    string `json:",omitempty"` // source IP address, or the server's name if Method is AuthSocket
	// Owner is true for callers who are administrators without needing a grant. This applies to the servers themselves.
	// It also applies to root and the user running the agent on a server machine, even when they connect through a
	// browser.
	Owner bool `json:",omitempty"`
	// Browser is true if the token is a browser token, which can't be used to get other credentials.
	Browser bool `json:",omitempty"`
	// SSO is true if the token comes from single sign-on. It can't be used to get credentials that last longer.
	SSO bool `json:",omitempty"`
	// Task is true for an instance's token, which can't be used to get other credentials either. The tasks of a
	// namespace have one Subject, so that more tasks don't get a larger share of the servers.
	Task bool `json:",omitempty"`
}

type callerKey struct{}

// WithCaller returns a context that carries c.
func WithCaller(ctx context.Context, c Caller) context.Context {
	return context.WithValue(ctx, callerKey{}, c)
}

// CallerFrom returns the caller stored in ctx. ok is false if the request is anonymous.
func CallerFrom(ctx context.Context) (c Caller, ok bool) {
	c, ok = ctx.Value(callerKey{}).(Caller)
	return c, ok
}
