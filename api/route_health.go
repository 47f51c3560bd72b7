package api

// RequestOutcome is what a visitor got for a request, or for a connection to an exposed port.
type RequestOutcome string

const (
	OutcomeServed      RequestOutcome = "served"
	OutcomeRejected    RequestOutcome = "rejected"    // an instance answered with 4xx, which is neither good nor bad
	OutcomeError       RequestOutcome = "error"       // an instance answered with 5xx
	OutcomeNoAnswer    RequestOutcome = "no-answer"   // an instance closed the connection, or exceeded the timeout
	OutcomeAbandoned   RequestOutcome = "abandoned"   // the visitor gave up waiting for an instance's answer
	OutcomeUnreachable RequestOutcome = "unreachable" // the edge could not connect to any instance
	OutcomeNoInstance  RequestOutcome = "no-instance" // no instance was healthy
	OutcomeEdgeRefused RequestOutcome = "edge-refused"
	OutcomeNoEdge      RequestOutcome = "no-edge" // all edge nodes are down; only the leader concludes this
)

// Failed reports whether o is a failure that an edge can see.
func (o RequestOutcome) Failed() bool {
	switch o {
	case OutcomeError, OutcomeNoAnswer, OutcomeAbandoned, OutcomeUnreachable, OutcomeNoInstance, OutcomeEdgeRefused:
		return true
	}
	return false
}

// RouteFailure describes a route or an exposed port that keeps failing.
type RouteFailure struct {
	Route   string // see RouteClaim.Name
	Cause   RequestOutcome
	Percent int    // rough percentage of the recent requests at Edge
	Edge    string // name of the node that sees the most failures
	Down    bool   `json:",omitempty"` // as far as Cube knows, no visitor is served
}
