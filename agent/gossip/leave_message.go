package gossip

import (
	"encoding/binary"

	"github.com/hashicorp/memberlist"
)

// leaveMessage announces that an agent is leaving gracefully. It is needed because memberlist reports that a member is
// gone without saying why. The message can arrive before or after memberlist's notification (see
// memberTable.markLeaving). It includes the agent's incarnation so that a delayed message is ignored if the agent has
// since restarted.
type leaveMessage struct {
	name        string
	incarnation uint64
	sent        chan struct{} // If non-nil, this channel is closed once the message has been sent to enough members.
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
