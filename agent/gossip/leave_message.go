package gossip

import (
	"encoding/binary"

	"github.com/hashicorp/memberlist"
)

// leaveMessage announces that an agent is leaving gracefully. memberlist tells its delegates only that a member is
// gone, not why. The leave message can arrive before or after that notification (see memberTable.markLeaving). The
// message contains the agent's incarnation, so that a delayed message does not affect an agent that has restarted.
type leaveMessage struct {
	name        string
	incarnation uint64
	sent        chan struct{} // optional; closed once the message has been sent to enough members
}

const leaveMessageVersion = 1

func decodeLeaveMessage(b []byte) (leaveMessage, bool) {
	if len(b) == 0 || b[0] != leaveMessageVersion {
		return leaveMessage{}, false
	}
	incarnation, n := binary.Uvarint(b[1:])
	if n <= 0 {
		return leaveMessage{}, false
	}
	return leaveMessage{name: string(b[1+n:]), incarnation: incarnation}, true
}

// Message, Finished, Invalidates and Name implement memberlist.NamedBroadcast.
func (m leaveMessage) Message() []byte {
	return append(binary.AppendUvarint([]byte{leaveMessageVersion}, m.incarnation), m.name...)
}

func (m leaveMessage) Finished() {
	if m.sent != nil {
		close(m.sent)
	}
}

func (m leaveMessage) Invalidates(memberlist.Broadcast) bool { return false }
func (m leaveMessage) Name() string                          { return m.name }
