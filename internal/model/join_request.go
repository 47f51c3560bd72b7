package model

import (
	"encoding/hex"

	"cube/api"
)

// JoinRequest is a request for a member certificate. A machine that is already a member sets neither Invitation nor
// Ticket.
type JoinRequest struct {
	ID         string
	Role       api.Role
	Name       string
	Invitation string `json:",omitempty"`
	Ticket     []byte `json:",omitempty"` // used by the leader to match this request to a user-entered code
	Edge       bool   `json:",omitempty"` // requests the edge permission; see MemberKey.Edge
	// Dialed is the IP address at which the sender has reached the server. It is only set if a user chose that address.
	Dialed string `json:",omitempty"`
	// Networks lets the leader refuse a new machine that can't use the cluster's range.
	Networks MachineNetworks `json:",omitempty"`
	// OnlySource asks for JoinAnswer.Source instead of a certificate.
	OnlySource bool `json:",omitempty"`
}

// Check validates the request, which may come from an unauthenticated sender.
func (r *JoinRequest) Check() error {
	const idBytes, maxProof = 16, 128
	id, _ := hex.DecodeString(r.ID)
	switch {
	case len(id) != idBytes || hex.EncodeToString(id) != r.ID:
		return api.Errorf(api.CodeInvalid, "the ID must be %d lowercase hexadecimal digits", 2*idBytes)
	case len(r.Invitation) > maxProof || len(r.Ticket) > maxProof:
		return api.Errorf(api.CodeInvalid, "the invitation or ticket is too long")
	}
	if err := api.CheckAgentName(r.Name); err != nil {
		return err
	}
	return r.Role.Check()
}

// Applicant combines a JoinRequest with what the receiving server knows about the sender.
type Applicant struct {
	JoinRequest
	PublicKey []byte // from the TLS handshake
	Address   string // source IP address
	Receiver  string `json:",omitempty"` // ID of the server that the applicant has connected to
	Sponsor   string `json:",omitempty"` // name of the server, if the applicant is a client in the same process
}

// JoinAnswer is the response to a JoinRequest. If all fields are empty, the machine has not been accepted yet and
// should retry.
type JoinAnswer struct {
	Credentials *MemberCredentials `json:",omitempty"`
	Receipt     []byte             `json:",omitempty"` // proves that a user has entered the machine's code
	Error       *api.Error         `json:",omitempty"`
	Source      string             `json:",omitempty"` // the IP address that the request came from
}

// MethodCredentials is the RPC that a server uses to send new MemberCredentials to a client, encoded as JSON.
const MethodCredentials = "credentials"

// MemberCredentials holds the credentials a member needs to communicate with the cluster, except for its private key.
type MemberCredentials struct {
	Chain      [][]byte // the member's certificate, followed by Trust.Chain
	GossipKeys [][]byte // the first key is used for encryption
}
