// Package rpc is the protocol that agents speak over their sessions: the messages, their encodings, and a client and a
// handler for each interface. Nodes call a server's Dispatcher, servers call a node's Worker, and servers call each
// other's Peer. The handlers check who is calling. The logic behind the interfaces is in agent/server and client.
package rpc
