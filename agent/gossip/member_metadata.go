package gossip

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"strings"

	"github.com/hashicorp/memberlist"

	"cube/api"
	"cube/api/brief"
	"cube/internal/protocol/address"
)

// Version 1 of the member metadata has the following layout:
//
//	version, 1 byte | flags, 1 byte | incarnation, uvarint | expect, uvarint |
//	datacenter, version, RPC address, HTTP address, cluster ID, node ID, name, state versions, external address
//
// The incarnation changes each time an agent starts. Strings have a one-byte length prefix. Decoders ignore trailing
// data, so new fields must be appended at the end. The role and ID are omitted because they are part of the member's
// name, and the gossip address is omitted because memberlist already tracks it.
const (
	metaVersion = 1

	flagHasState = 1 << 0
)

// encodeMeta encodes m's metadata, truncating the name to fit if necessary.
func encodeMeta(m api.Member, incarnation uint64) ([]byte, error) {
	var flags byte
	if m.HasState {
		flags |= flagHasState
	}
	if m.NodeID == m.ID {
		m.NodeID = "" // Omit the node ID, since the decoder can derive it from the member name.
	}
	b := []byte{metaVersion, flags}
	b = binary.AppendUvarint(b, incarnation)
	b = binary.AppendUvarint(b, uint64(max(m.Expect, 0)))
	for _, s := range []string{m.Datacenter, m.Version, m.RPCAddr, m.HTTPAddr, m.ClusterID, m.NodeID} {
		if len(s) > 255 {
			return nil, api.Errorf(api.CodeTooLarge, "metadata value %.20q... must not exceed 255 bytes", s)
		}
		b = append(append(b, byte(len(s))), s...)
	}
	external := address.Of(m.ExternalAddress).AsSlice()
	const lengthBytes = 3 // one each for the name, the state versions and the external address
	available := min(memberlist.MetaMaxSize-len(b)-len(m.StateVersions)-len(external)-lengthBytes, 255)
	if available < 0 || len(m.StateVersions) > 255 {
		return nil, api.Errorf(api.CodeTooLarge,
			"datacenter, version, addresses and IDs must not exceed %d bytes in total, got %d",
			memberlist.MetaMaxSize, len(b))
	}
	name := brief.Text(m.Name, available)
	b = append(append(b, byte(len(name))), name...)
	b = append(append(b, byte(len(m.StateVersions))), m.StateVersions...)
	return append(append(b, byte(len(external))), external...), nil
}

// isValidName reports whether a role and an ID can make up a member's name.
func isValidName(role api.Role, id string) bool {
	knownRole := role == api.RoleServer || role == api.RoleClient
	return knownRole && id != ""
}

// decodeNode converts a memberlist node to a Member with status alive.
func decodeNode(n *memberlist.Node) (m api.Member, incarnation uint64, err error) {
	role, id, ok := strings.Cut(n.Name, ":")
	m = api.Member{ID: id, Role: api.Role(role), Status: api.MemberAlive, GossipAddr: n.Address()}
	if !ok || !isValidName(m.Role, id) {
		return m, 0, fmt.Errorf("invalid member name %.80q", n.Name)
	}
	b := n.Meta
	if len(b) < 2 || b[0] != metaVersion {
		return m, 0, fmt.Errorf("member %s uses an unknown metadata format", n.Name)
	}
	m.HasState = b[1]&flagHasState != 0
	b = b[2:]
	var expect uint64
	for _, v := range []*uint64{&incarnation, &expect} {
		var size int
		*v, size = binary.Uvarint(b)
		if size <= 0 {
			return m, 0, fmt.Errorf("invalid metadata for member %s", n.Name)
		}
		b = b[size:]
	}
	m.Expect = int(min(expect, 1<<16))
	for _, s := range []*string{&m.Datacenter, &m.Version, &m.RPCAddr, &m.HTTPAddr, &m.ClusterID, &m.NodeID, &m.Name} {
		field, rest, ok := cutField(b)
		if !ok {
			return m, 0, fmt.Errorf("invalid metadata for member %s", n.Name)
		}
		*s = strings.ToValidUTF8(string(field), "?")
		b = rest
	}
	if field, rest, ok := cutField(b); ok {
		m.StateVersions = strings.ToValidUTF8(string(field), "?")
		m.ExternalAddress = decodeExternal(rest)
	}
	if m.NodeID == "" && m.Role == api.RoleClient {
		m.NodeID = m.ID
	}
	return m, incarnation, nil
}

// cutField splits b after its first field, which has a one-byte length prefix. ok is false if b is too short.
func cutField(b []byte) (field, rest []byte, ok bool) {
	if len(b) == 0 {
		return nil, nil, false
	}
	end := 1 + int(b[0])
	if len(b) < end {
		return nil, nil, false
	}
	return b[1:end], b[end:], true
}

func decodeExternal(b []byte) string {
	if field, _, ok := cutField(b); ok {
		if a, _ := netip.AddrFromSlice(field); a.IsGlobalUnicast() {
			return a.Unmap().String()
		}
	}
	return ""
}

func memberName(m api.Member) string { return string(m.Role) + ":" + m.ID }
