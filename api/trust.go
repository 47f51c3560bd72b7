package api

import (
	"cmp"
	"context"
	"time"
)

// MemberKey records that a server or client was accepted into the cluster. This record is separate from the Node,
// because nodes that stay offline are garbage collected but must still be able to rejoin.
type MemberKey struct {
	ID         string
	Role       Role
	Name       string
	PublicKey  []byte `json:",omitempty"` // DER-encoded PKIX
	ClusterKey []byte `json:",omitempty"` // the cluster key, encrypted for PublicKey; servers only
	AcceptedBy string
	Sponsor    string `json:",omitempty"` // see Grant.Sponsor
	AcceptedAt time.Time
	// Edge allows a client to receive the private keys for HTTPS. Unlike Node.Edge, this field cannot be set by the
	// node.
	Edge          bool          `json:",omitempty"`
	EdgeAddresses EdgeAddresses `json:",omitzero"`
	// Leaving marks a server that is being removed from Raft. The server's key is not revoked until the removal is
	// complete, because the removal may need the server's vote.
	Leaving bool `json:",omitempty"`
	Revoked bool `json:",omitempty"`
	// Admission is set if the machine was accepted by its join code. It is never sent to users.
	Admission *Admission `json:",omitempty"`
}

// Admission records that a user has entered a machine's join code, so that any leader can prove that to the machine.
type Admission struct {
	Ticket  []byte // from the machine's request
	Receipt []byte // the answer to the ticket
	Address string // where the request came from
}

// Public returns the record without its keys and proofs.
func (m MemberKey) Public() MemberKey {
	m.PublicKey, m.ClusterKey = nil, nil
	m.Admission = nil
	return m
}

// TrustStatus describes the cluster's root CA and members. It contains no secrets.
type TrustStatus struct {
	RootPin          string
	RootCertificate  string // PEM
	RootCreated      time.Time
	GossipKeyChanged time.Time
	GossipRotating   bool
	Servers, Clients int
	Offline          []MemberKey // members that will get their new certificates and keys when they reconnect
	Invitations      []NodeInvitation
}

// RecoveryKey is the key that a new cluster needs to decrypt a snapshot.
type RecoveryKey struct{ Key string }

// RestoreOptions controls how a snapshot from another cluster is restored.
type RestoreOptions struct {
	RecoveryKey string
	WithoutKey  bool // restore an uploaded snapshot even though its encrypted contents will be lost
	GivenStores      // where a named backup is; the restored cluster keeps their keys
}

// Admissions is the API for managing which machines belong to the cluster.
type Admissions interface {
	AcceptMachine(ctx context.Context, r AcceptRequest, w WriteMeta) (*WaitingMachine, error)
	WaitingMachines(ctx context.Context, q Query) ([]WaitingMachine, ReadMeta, error)
	InviteMachines(ctx context.Context, r NodeInvitationRequest, w WriteMeta) (*NewNodeInvitation, error)
	RevokeNodeInvitation(ctx context.Context, id string, w WriteMeta) (*NodeInvitation, error)

	TrustStatus(ctx context.Context, q Query) (*TrustStatus, ReadMeta, error)
	RotateRoot(ctx context.Context, w WriteMeta) (*TrustStatus, error)
	RecoveryKey(ctx context.Context) (*RecoveryKey, error)
}

// NodeInvitation lets a limited number of machines join without individual approval.
type NodeInvitation struct {
	ID        string // hash of the invitation's secret
	Role      Role
	Remaining int // number of machines that can still join
	Expires   time.Time
	CreatedBy string
	Sponsor   string `json:",omitempty"` // see Grant.Sponsor
	Edge      bool   `json:",omitempty"` // see MemberKey.Edge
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
