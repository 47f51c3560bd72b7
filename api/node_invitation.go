package api

import (
	"cmp"
	"time"
)

// NodeInvitation lets a limited number of machines join without individual approval.
type NodeInvitation struct {
	ID        string // hash of the invitation's secret
	Role      Role
	Remaining int // number of machines that can still join
	Expires   time.Time
	CreatedBy string
	Edge      bool `json:",omitempty"` // see MemberKey.Edge
}

// NewNodeInvitation is the response to a NodeInvitationRequest. The secret can't be retrieved later.
type NewNodeInvitation struct {
	NodeInvitation
	Invitation string // the secret, to be passed to the joining agent
	Join       string // address of a server, for -join
}

// NodeInvitationRequest is the body of POST /v1/trust/invitations.
type NodeInvitationRequest struct {
	Role  Role          // defaults to RoleClient
	Count int           // defaults to 1
	For   time.Duration // defaults to one hour
	Edge  bool          `json:",omitempty"` // see MemberKey.Edge
}

// Complete fills in the defaults and validates the request.
func (r *NodeInvitationRequest) Complete() error {
	const maxCount, maxDays = 10_000, 30
	r.Role = cmp.Or(r.Role, RoleClient)
	r.Count = cmp.Or(r.Count, 1)
	r.For = cmp.Or(r.For, time.Hour)
	if r.Count < 1 || r.Count > maxCount {
		return Errorf(CodeInvalid, "the count must be between 1 and %d, got %d", maxCount, r.Count)
	}
	if r.For < time.Second || r.For > maxDays*24*time.Hour {
		return Errorf(CodeInvalid, "invitation lifetime must be between 1 second and %d days, got %s", maxDays,
			r.For)
	}
	return r.Role.Check()
}
