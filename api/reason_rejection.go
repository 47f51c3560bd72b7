package api

// Reason codes for placements that the state machine rejects (see Rejection).
const (
	ReasonRejectJobChanged   ReasonCode = "reject-job-changed"
	ReasonRejectJobStopped   ReasonCode = "reject-job-stopped"
	ReasonRejectNoTask       ReasonCode = "reject-no-task" // args: version
	ReasonRejectUnreleased   ReasonCode = "reject-unreleased"
	ReasonRejectSlotUnneeded ReasonCode = "reject-slot-unneeded"
	ReasonRejectSlotComplete ReasonCode = "reject-slot-complete"
	ReasonRejectSlotFull     ReasonCode = "reject-slot-full"
	ReasonRejectOtherSlot    ReasonCode = "reject-other-slot"
	ReasonRejectSlotTaken    ReasonCode = "reject-slot-taken"   // args: allocation
	ReasonRejectNotStopping  ReasonCode = "reject-not-stopping" // args: allocation
	ReasonRejectOtherNode    ReasonCode = "reject-other-node"
	ReasonRejectNodeHasSlot  ReasonCode = "reject-node-has-slot" // args: slot
	ReasonRejectNoNode       ReasonCode = "reject-no-node"
	ReasonRejectNodeUnready  ReasonCode = "reject-node-unready"
	ReasonRejectNegative     ReasonCode = "reject-negative"
	ReasonRejectNoRoom       ReasonCode = "reject-no-room" // args: resource, requested, free
	ReasonRejectManyPorts    ReasonCode = "reject-many-ports"
	ReasonRejectBadPort      ReasonCode = "reject-bad-port"     // args: quoted label
	ReasonRejectPortHeld     ReasonCode = "reject-port-held"    // args: port
	ReasonRejectPortForeign  ReasonCode = "reject-port-foreign" // args: port
	ReasonRejectPortTwice    ReasonCode = "reject-port-twice"   // args: port
)
