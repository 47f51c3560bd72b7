package api

import "cube/api/reason"

// Reason explains why an event occurred or why an operation is blocked. Use wording.Reason to display one.
type Reason = reason.Reason
