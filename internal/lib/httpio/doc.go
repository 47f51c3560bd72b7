// Package httpio defines how JSON, errors, logs and exec streams travel over HTTP and WebSockets. The public API and
// the agents' protocol use the same formats, so that a server can pass a node's response on to a user.
package httpio
