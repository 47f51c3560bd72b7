package model

import (
	"time"
)

// Trust holds the cluster's root certificate and gossip keys. All private keys in it are encrypted with the cluster
// key.
type Trust struct {
	// Version increases with every change. Members with an older version are issued new credentials.
	Version uint64

	Root []byte // current root certificate, self-signed and DER-encoded
	// Chain holds a certificate for each recent root CA, newest first, each signed by the next one in the list. The
	// chain lets a member that only trusts an old root CA verify the current root CA.
	Chain       [][]byte
	RootKey     []byte
	RootCreated time.Time

	Gossip GossipKeys
}

// GossipKeys holds the keys for gossip. Members encrypt with Current and decrypt with any of the keys. Next and
// Previous are only set during a rotation.
type GossipKeys struct {
	Current  []byte
	Next     []byte `json:",omitempty"`
	Previous []byte `json:",omitempty"`
	Changed  time.Time
	Revoked  int // number of members that had been revoked when the newest key was created
	// RevokedNodes is like Revoked, but only counts clients.
	RevokedNodes int `json:",omitempty"`
	// Urgent is set while the key is being replaced because a node was removed.
	Urgent bool `json:",omitempty"`
}
