// Package session implements the connections between agents on port 5556.
//
// Connections are encrypted and authenticated by package identity before they reach this package.
//
// Each connection starts with a handshake that identifies the protocol (Raft or RPC), the cluster, the sender and the
// target server. Raft connections are then handed over to Raft. RPC connections become a Session, on which both sides
// can make requests. This lets servers reach nodes without the nodes having to listen on a port.
//
// Sessions carry two kinds of requests. Frequent messages use lightweight calls, with one frame for the request and one
// for the response. Everything else uses HTTP/1.1 over yamux, which is started on demand. See DESIGN.md for the
// rationale and benchmarks.
//
// A session ends when either side closes it, or when the peer doesn't respond to a ping within three seconds.
//
// Each incoming call runs in its own goroutine. The HTTP server and yamux start additional goroutines. Serve waits for
// all of them to exit before returning.
package session
