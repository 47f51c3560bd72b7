package notify

import (
	"time"

	"cube/fsm"
)

func (t *Traces) receiver(l *Leader) *receiver {
	r := &receiver{name: "traces", leader: l, logger: l.Logger.Named("traces"),
		endpoint: endpoint{url: t.URL, headersFile: t.HeadersFile, caFile: t.CAFile}}
	// The probe has a resource but no spans. A receiver might refuse a request that has no body at all.
	r.probe = func(any) any { return traceRequest(l.Machine.Snapshot().ClusterID(), l.Version, nil) }
	r.next = func(c fsm.NotifyCursor, s *fsm.Snapshot, _ time.Time) step {
		warned := false
		for _, n := range s.NotificationsAfter(c.Position) {
			if n.Seq > c.Position+1 && !warned {
				r.logger.Warn("the queue is full, so traces may have been dropped")
				warned = true
			}
			c.Position = n.Seq
			if d := n.Deployment; d != nil && !d.Status.Active() {
				in := deploymentHistory{deployment: d, job: s.JobVersion(d.Job, d.Version), cluster: s.ClusterID(),
					nodeName: s.NodeName, cubeVersion: l.Version}
				in.events, in.complete = l.JobEvents(d.Job, d.CreateIndex, d.ModifyIndex)
				return step{body: in.trace(), cursor: c}
			}
		}
		return step{cursor: c}
	}
	return r
}
