package model

import (
	"fmt"

	"cube/api"
)

// MemberEvent reports that a member joined, failed, left or was updated. Member.Status indicates which.
type MemberEvent struct{ Member api.Member }

// LocalUser is an account on a server's machine.
type LocalUser struct {
	Name  string
	UID   int
	Owner bool // see Caller.Owner
}

// LocalCaller returns the identity of a user who connects to a server's Unix socket. The subject includes the server,
// because the same UID can be a different person on another machine.
func LocalCaller(u LocalUser, serverID, serverName string) api.Caller {
	return api.Caller{Name: u.Name + "@" + serverName, Subject: fmt.Sprintf("unix:%d@%s", u.UID, serverID),
		Method: api.AuthSocket, From: serverName, Owner: u.Owner}
}

// ServerProgress reports a server's replication status to the leader.
type ServerProgress struct {
	Boot   uint64 // changes each time the server starts
	Leader string // Raft ID of the server's leader; "" if it has none
	Index  uint64 // last applied index
}
