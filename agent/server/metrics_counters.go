package server

import (
	"sync/atomic"
	"time"

	"cube/api"
)

// Metrics is a snapshot of a server's metrics. Counters reset when the server restarts.
type Metrics struct {
	AppliedIndex, CommitIndex, LastIndex, Term uint64

	Leading     bool
	LeaderKnown bool
	Servers     int // number of servers in the Raft configuration
	Sessions    int // number of nodes connected to this server

	Plans      uint64
	PlanTime   time.Duration // total time spent creating and committing plans
	Placements uint64
	Rejections uint64

	Reads uint64 // state reads for API requests; coalesced reads count once

	Reports       uint64
	ReportEntries uint64 // log entries that contained reports

	Snapshots    uint64
	SnapshotTime time.Duration // total time spent writing snapshots

	ImageBytes, ImageLimit int64 // used and maximum size of the image store
}

// counters holds the server's cumulative metrics.
type counters struct {
	plans, planTime, placements, rejections, reads, reports, reportEntries, snapshots, snapshotTime atomic.Uint64
}

func (c *counters) planned(took time.Duration, placed, rejected int) {
	c.plans.Add(1)
	c.planTime.Add(uint64(took))
	c.placements.Add(uint64(placed))
	c.rejections.Add(uint64(rejected))
}

func (c *counters) snapshotTook(d time.Duration) {
	c.snapshots.Add(1)
	c.snapshotTime.Add(uint64(d))
}

// Metrics returns the current metrics.
func (s *Server) Metrics() Metrics {
	_, self, known := s.LeaderInfo()
	c := s.metrics
	imageBytes, imageLimit := s.blobs.Size()
	return Metrics{
		AppliedIndex: s.node.AppliedIndex(), CommitIndex: s.node.CommitIndex(), LastIndex: s.node.LastIndex(),
		Term:    s.node.CurrentTerm(),
		Leading: self, LeaderKnown: known, Servers: len(s.node.Servers()), Sessions: s.registry.Len(),
		Plans: c.plans.Load(), PlanTime: time.Duration(c.planTime.Load()), Placements: c.placements.Load(),
		Rejections: c.rejections.Load(),
		Reads:      c.reads.Load(), Reports: c.reports.Load(), ReportEntries: c.reportEntries.Load(),
		Snapshots: c.snapshots.Load(), SnapshotTime: time.Duration(c.snapshotTime.Load()),
		ImageBytes: imageBytes, ImageLimit: imageLimit,
	}
}

// CertificateMetrics summarizes the certificates that routes use. It omits host names, because all namespaces can read
// the metrics.
type CertificateMetrics struct {
	FirstExpiry time.Time // zero if there are no certificates
	Pending     int       // hosts for which Cube is trying to get or renew a certificate
}

// CertificateMetrics returns the current values.
func (s *Server) CertificateMetrics() (m CertificateMetrics) {
	snapshot := s.machine.Snapshot()
	edges := s.edgeViews(snapshot)
	for _, h := range snapshot.TLSHosts() {
		c := s.certificateStatus(snapshot, h, edges)
		if !c.NotAfter.IsZero() && (m.FirstExpiry.IsZero() || c.NotAfter.Before(m.FirstExpiry)) {
			m.FirstExpiry = c.NotAfter
		}
		if !c.Since.IsZero() || c.Code == api.ReasonWaitingForEdge {
			m.Pending++
		}
	}
	return m
}
