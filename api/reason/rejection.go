package reason

// Reason codes for placements that the state machine rejects (see Rejection).
const (
	RejectJobChanged   Code = "reject-job-changed"
	RejectJobStopped   Code = "reject-job-stopped"
	RejectNoTask       Code = "reject-no-task" // args: version
	RejectUnreleased   Code = "reject-unreleased"
	RejectSlotUnneeded Code = "reject-slot-unneeded"
	RejectSlotComplete Code = "reject-slot-complete"
	RejectSlotFull     Code = "reject-slot-full"
	RejectOtherSlot    Code = "reject-other-slot"
	RejectSlotTaken    Code = "reject-slot-taken"   // args: allocation
	RejectNotStopping  Code = "reject-not-stopping" // args: allocation
	RejectOtherNode    Code = "reject-other-node"
	RejectNodeHasSlot  Code = "reject-node-has-slot" // args: slot
	RejectNoNode       Code = "reject-no-node"
	RejectNodeUnready  Code = "reject-node-unready"
	RejectNegative     Code = "reject-negative"
	RejectNoRoom       Code = "reject-no-room" // args: resource, requested, free
	RejectManyPorts    Code = "reject-many-ports"
	RejectBadPort      Code = "reject-bad-port"     // args: quoted label
	RejectPortHeld     Code = "reject-port-held"    // args: port
	RejectPortForeign  Code = "reject-port-foreign" // args: port
	RejectPortTwice    Code = "reject-port-twice"   // args: port
)
