package rest

// HTTP headers used by the API.
const (
	// HeaderIndex holds the response's state index. Pass it as the "index" query parameter to wait for the next change.
	HeaderIndex     = "X-Cube-Index"
	HeaderStale     = "X-Cube-Stale"      // "true" if the read was not confirmed by the leader
	HeaderRequestID = "X-Cube-Request-ID" // idempotency key that makes it safe to retry a write

	HeaderAcceptLoss   = "X-Cube-Accept-Loss"    // the Name of each Loss that the user accepts, separated by commas
	HeaderMachineIsOff = "X-Cube-Machine-Is-Off" // nodes that the user knows to be off, separated by commas
)

// The header for restoring a snapshot or backup.
const (
	HeaderRecoveryKey = "X-Cube-Recovery-Key" // the recovery key, or NoRecoveryKey to restore without one
	NoRecoveryKey     = "none"
)

// HeaderEdgeKey carries model.UIBackend.Key in requests that an edge forwards to a server.
const HeaderEdgeKey = "X-Cube-Edge-Key"

// HeaderClientOnly is set in the response to a health check if the agent doesn't run a server. In that case, the UI's
// sign-in page doesn't ask for a code, because root on that node could intercept it.
const HeaderClientOnly = "X-Cube-Client-Only"
