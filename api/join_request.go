package api

import (
	"time"
)

// Check returns an error unless r is RoleClient or RoleServer.
func (r Role) Check() error {
	if r != RoleClient && r != RoleServer {
		return Errorf(CodeInvalid, "the role must be client or server, got %.20q", r)
	}
	return nil
}

// WaitingMachine is a machine that has asked to join. Only its address has been verified.
type WaitingMachine struct {
	ID      string
	Name    string `json:",omitempty"` // only once it is accepted, because anybody can ask to join
	Role    Role
	Address string
	Since   time.Time
	Edge    bool `json:",omitempty"` // if accepted, the machine receives the private keys for HTTPS
}

// AcceptRequest is the body of POST /v1/trust/accept.
type AcceptRequest struct {
	Code string // required
	Role Role   // defaults to RoleClient
}
