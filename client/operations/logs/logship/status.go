package logship

import (
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/internal/model"
)

// lossReportDelay gives all readers time to find their gaps after an outage, so that one log line covers them all.
const lossReportDelay = 30 * time.Second

// status tracks failures and lost output. It is safe for concurrent use.
type status struct {
	mu           sync.Mutex
	failure      string // the latest error; "" if the last batch was delivered
	failingSince time.Time
	total        loss
	lastLoss     time.Time
	unreported   loss
	noticedAt    time.Time // when logLoss first saw the unreported loss
	reason       string    // why the receiver last rejected lines
}

// loss counts output that will never reach the receiver. The size of a gap is unknown, because its lines are gone.
type loss struct{ gaps, rejectedLines int }

// Facts returns the shipper's status for 'cube operator doctor'.
func (s *Shipper) Facts() *model.LogShippingFacts {
	st := &s.status
	st.mu.Lock()
	defer st.mu.Unlock()
	facts := &model.LogShippingFacts{To: s.target.Load().to, Error: st.failure, Gaps: st.total.gaps,
		RejectedLines: st.total.rejectedLines}
	if st.failure != "" {
		facts.FailingFor = time.Since(st.failingSince).Round(time.Second)
	}
	if st.total != (loss{}) {
		facts.SinceLoss = time.Since(st.lastLoss).Round(time.Second)
	}
	return facts
}

// failed records a failed attempt. Only the first failure of an outage is logged.
func (s *status) failed(log hclog.Logger, t *Target, err error) {
	s.mu.Lock()
	first := s.failure == ""
	if first {
		s.failingSince = time.Now()
	}
	s.failure = err.Error()
	s.mu.Unlock()
	if first {
		log.Warn("failed to ship logs, retrying", "to", t.to, "error", err)
	}
}

// recovered records that the receiver is responding.
func (s *status) recovered(log hclog.Logger) {
	s.mu.Lock()
	wasFailing, since := s.failure != "", s.failingSince
	s.failure = ""
	s.mu.Unlock()
	if wasFailing {
		log.Info("log shipping has resumed", "after", time.Since(since).Round(time.Second))
	}
}

func (s *status) addGap() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.total.gaps++
	s.unreported.gaps++
	s.lastLoss = time.Now()
}

func (s *status) addRejection(r *rejection) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.total.rejectedLines += r.lines
	s.unreported.rejectedLines += r.lines
	s.reason = r.reason
	s.lastLoss = time.Now()
}

// logLoss logs a warning about any output lost since the previous report, once delay has passed since the loss was
// detected.
func (s *status) logLoss(log hclog.Logger, delay time.Duration) {
	if lost, reason := s.takeLoss(delay); lost != (loss{}) {
		fields := []any{"gaps", lost.gaps, "rejected_lines", lost.rejectedLines}
		if lost.rejectedLines > 0 {
			fields = append(fields, "reason", reason)
		}
		log.Warn("some logs were not shipped", fields...)
	}
}

func (s *status) takeLoss(delay time.Duration) (lost loss, reason string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.unreported == (loss{}) {
		return loss{}, ""
	}
	if s.noticedAt.IsZero() {
		s.noticedAt = time.Now()
	}
	if time.Since(s.noticedAt) < delay {
		return loss{}, ""
	}
	lost = s.unreported
	s.unreported = loss{}
	s.noticedAt = time.Time{}
	return lost, s.reason
}
