package scheduling

import (
	"testing"

	"cube/api"
)

func TestPacer(t *testing.T) {
	waiting := func(rejections int, modified uint64) *api.Evaluation {
		return &api.Evaluation{Job: "web", Rejections: rejections, ModifyIndex: modified}
	}
	tests := []struct {
		name       string
		last       *attempt
		evaluation *api.Evaluation
		at         float64
		next       float64 // time of the next attempt in seconds; 0 if admitted immediately
	}{
		{"first attempt", nil, waiting(0, 5), 0, 0},
		{"unchanged, immediate retry", &attempt{at(0), 9}, waiting(1, 9), 0.1, 1},
		{"unchanged, after one second", &attempt{at(0), 9}, waiting(1, 9), 1, 0},
		{"job changed", &attempt{at(0), 9}, waiting(1, 10), 0.1, 0},
		{"rejected three times", &attempt{at(0), 9}, waiting(3, 9), 0.5, 1},
		{"rejected five times", &attempt{at(0), 9}, waiting(5, 9), 3.9, 4},
		{"maximum backoff", &attempt{at(0), 9}, waiting(50, 9), 29, 30},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			p := pacer{jobs: map[string]attempt{}}
			if test.last != nil {
				p.jobs["web"] = *test.last
			}
			admitted, next := p.admit([]*api.Evaluation{test.evaluation}, at(test.at))
			if (len(admitted) == 1) != (test.next == 0) || (test.next > 0 && !next.Equal(at(test.next))) {
				t.Errorf("admitted %d, next at %v; want next %v s", len(admitted), next, test.next)
			}
		})
	}
}
