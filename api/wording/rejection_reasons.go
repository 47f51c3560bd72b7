package wording

import "cube/api/reason"

// rejectionTexts contains the text for each code in api/reason/rejection.go.
var rejectionTexts = map[reason.Kind]string{
	reason.RejectJobChanged:   "the job has changed since the plan was made",
	reason.RejectJobStopped:   "the job is stopped",
	reason.RejectNoTask:       "the task does not exist in job version {1}",
	reason.RejectUnreleased:   "the release step has not succeeded",
	reason.RejectSlotUnneeded: "the task no longer needs this slot",
	reason.RejectSlotComplete: "the slot has already completed",
	reason.RejectSlotFull:     "the slot already has an instance and a replacement",
	reason.RejectOtherSlot:    "the allocation being replaced belongs to another slot",
	reason.RejectSlotTaken:    "the slot is already used by allocation {1}",
	reason.RejectNotStopping:  "the slot is still used by allocation {1}, which is not stopping",
	reason.RejectOtherNode:    "the slot belongs to another node",
	reason.RejectNodeHasSlot:  "the node is already assigned slot {1} for this task",
	reason.RejectNoNode:       "the node no longer exists",
	reason.RejectNodeUnready:  "the node is not ready or not eligible",
	reason.RejectNegative:     "the requested resources are negative",
	reason.RejectNoRoom:       "not enough {1} on the node ({2} requested, {3} free)",
	reason.RejectManyPorts:    "the placement requests more than 255 ports",
	reason.RejectBadPort:      "port {1} is invalid",
	reason.RejectPortHeld:     "port {1} is in use on the node",
	reason.RejectPortForeign:  "port {1} is in use by another program",
	reason.RejectPortTwice:    "the placement requests port {1} twice",
}
