package api

import "testing"

func TestJobStatusTellsTheTruth(t *testing.T) {
	blocked := &Evaluation{Explanations: []Explanation{{Wanted: 1}}}
	for name, c := range map[string]struct {
		summary JobSummary
		open    *Evaluation
		want    string
	}{
		"all healthy":     {JobSummary{Counts: PhaseCounts{Running: 3}, Healthy: 3}, nil, JobRunning},
		"none healthy":    {JobSummary{Counts: PhaseCounts{Running: 3}}, nil, JobStarting},
		"checks fail":     {JobSummary{Counts: PhaseCounts{Running: 3}, Unhealthy: 3}, nil, JobUnhealthy},
		"crash loop":      {JobSummary{Counts: PhaseCounts{Pending: 3}, Failing: 3}, nil, JobUnhealthy},
		"none placed":     {JobSummary{Counts: PhaseCounts{Queued: 3}}, blocked, JobPending},
		"scaling up":      {JobSummary{Counts: PhaseCounts{Running: 2, Queued: 1}, Healthy: 2}, nil, JobStarting},
		"one doesn't fit": {JobSummary{Counts: PhaseCounts{Running: 2, Queued: 1}, Healthy: 2}, blocked, JobDegraded},
		"one is lost":     {JobSummary{Counts: PhaseCounts{Running: 2, Lost: 1}, Healthy: 2}, nil, JobDegraded},
		"one crashes": {JobSummary{Counts: PhaseCounts{Running: 2, Pending: 1}, Healthy: 2, Failing: 1}, nil,
			JobDegraded},
	} {
		c.summary.Type = JobService
		c.summary.Desired = 3
		if got := c.summary.DeriveStatus(&Job{Type: JobService}, 3, c.open); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}
