// Package httpserver is an agent's HTTP layer. It accepts connections, rejects requests from other websites, finds out
// who the caller is, and forwards requests to the leader. Package httpapi then authorizes and serves them.
//
// An agent that runs a server uses Server. Any other agent uses RunClientOnly, which never acts for a user.
package httpserver
