package wording

import "cube/api"

// rejectionTexts contains the text for each code in api/reason_rejection.go.
var rejectionTexts = map[api.ReasonCode]string{
	api.ReasonRejectJobChanged:   "the job has changed since the plan was made",
	api.ReasonRejectJobStopped:   "the job is stopped",
	api.ReasonRejectNoTask:       "the task does not exist in job version {1}",
	api.ReasonRejectUnreleased:   "the release step has not succeeded",
	api.ReasonRejectSlotUnneeded: "the task no longer needs this slot",
	api.ReasonRejectSlotComplete: "the slot has already completed",
	api.ReasonRejectSlotFull:     "the slot already has an instance and a replacement",
	api.ReasonRejectOtherSlot:    "the allocation being replaced belongs to another slot",
	api.ReasonRejectSlotTaken:    "the slot is already used by allocation {1}",
	api.ReasonRejectNotStopping:  "the slot is still used by allocation {1}, which is not stopping",
	api.ReasonRejectOtherNode:    "the slot belongs to another node",
	api.ReasonRejectNodeHasSlot:  "the node is already assigned slot {1} for this task",
	api.ReasonRejectNoNode:       "the node no longer exists",
	api.ReasonRejectNodeUnready:  "the node is not ready or not eligible",
	api.ReasonRejectNegative:     "the requested resources are negative",
	api.ReasonRejectNoRoom:       "not enough {1} on the node ({2} requested, {3} free)",
	api.ReasonRejectManyPorts:    "the placement requests more than 255 ports",
	api.ReasonRejectBadPort:      "port {1} is invalid",
	api.ReasonRejectPortHeld:     "port {1} is in use on the node",
	api.ReasonRejectPortForeign:  "port {1} is in use by another program",
	api.ReasonRejectPortTwice:    "the placement requests port {1} twice",
}
