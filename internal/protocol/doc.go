// Package protocol groups what agents must agree on to talk to each other: connections, messages and their encodings,
// the identity and addresses of machines, and encryption. Start reading at package rpc, which has the messages, or at
// package session, which has the connections.
//
// These packages may import api, model and the libraries. A change here can break a cluster that runs two versions.
package protocol
