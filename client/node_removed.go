package client

import (
	"cube/api"
)

// nodeRemoved stops all instances after a server has confirmed that the node was removed. The instances have been
// replaced on other nodes, and can no longer be stopped through the cluster.
func (r *runner) nodeRemoved() {
	for _, a := range r.allocs {
		if a.Stage != stageTerminal {
			r.handle(a, evStop{Reason: api.NewReason(api.ReasonNodeRemoved)})
		}
	}
}
