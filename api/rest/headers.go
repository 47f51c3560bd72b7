package rest

// HTTP headers used by the API.
const (
	// HeaderIndex holds the response's state index. Pass it as the "index" query parameter to wait for the next change.
	HeaderIndex     = "X-Cube-Index"
	HeaderStale     = "X-Cube-Stale"      // "true" if the read was not confirmed by the leader
	HeaderRequestID = "X-Cube-Request-ID" // idempotency key that makes it safe to retry a write
	// These hold the lists of api.Consent, separated by commas.
	HeaderAcceptLoss   = "X-Cube-Accept-Loss"
	HeaderMachineIsOff = "X-Cube-Machine-Is-Off"
)

// HeaderRecoveryKey holds the recovery key for a snapshot or backup, or NoRecoveryKey to restore it without one.
const (
	HeaderRecoveryKey = "X-Cube-Recovery-Key"
	NoRecoveryKey     = "none"
)

// HeaderEdgeKey carries api.UIBackend.Key in requests that an edge forwards to a server.
const HeaderEdgeKey = "X-Cube-Edge-Key"

// HeaderClientOnly is set in the response to a health check if the agent doesn't run a server. In that case, the UI's
// sign-in page doesn't ask for a code, because root on that node could intercept it.
const HeaderClientOnly = "X-Cube-Client-Only"
