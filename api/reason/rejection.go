package reason

// Reason codes for placements that the state machine rejects (see Rejection).
const (
	RejectJobChanged   = Plain("reject-job-changed")
	RejectJobStopped   = Plain("reject-job-stopped")
	RejectNoTask       = Args1[uint64]("reject-no-task") // version
	RejectUnreleased   = Plain("reject-unreleased")
	RejectSlotUnneeded = Plain("reject-slot-unneeded")
	RejectSlotComplete = Plain("reject-slot-complete")
	RejectSlotFull     = Plain("reject-slot-full")
	RejectOtherSlot    = Plain("reject-other-slot")
	RejectSlotTaken    = Args1[string]("reject-slot-taken")   // allocation
	RejectNotStopping  = Args1[string]("reject-not-stopping") // allocation
	RejectOtherNode    = Plain("reject-other-node")
	RejectNodeHasSlot  = Args1[uint32]("reject-node-has-slot") // slot
	RejectNoNode       = Plain("reject-no-node")
	RejectNodeUnready  = Plain("reject-node-unready")
	RejectNegative     = Plain("reject-negative")
	RejectNoRoom       = Args3[string, string, string]("reject-no-room") // resource, requested, free
	RejectManyPorts    = Plain("reject-many-ports")
	RejectBadPort      = Args1[string]("reject-bad-port")  // quoted label
	RejectPortHeld     = Args1[int]("reject-port-held")    // port
	RejectPortForeign  = Args1[int]("reject-port-foreign") // port
	RejectPortTwice    = Args1[int]("reject-port-twice")   // port
)
