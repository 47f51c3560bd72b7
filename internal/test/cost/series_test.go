package cost

import "testing"

func TestSeriesLevelsOff(t *testing.T) {
	level := Level{Slack: Counts{"files": 2}, Ceilings: Counts{"bytes: log": 100}}
	for _, c := range []struct {
		kind   string
		amount func(round int) int
		grows  bool
	}{
		{"files: a leak", func(round int) int { return 20 + round }, true},
		{"files: a late leak", func(round int) int { return max(0, round-35) }, true},
		{"files: a history", func(round int) int { return min(round, 25) }, false},
		{"files: a cycle", func(round int) int { return round % 17 * 100 }, false},
		{"files: within the slack", func(round int) int { return round / 40 }, false},
		{"bytes: log", func(round int) int { return round }, false},
		{"bytes: log", func(round int) int { return 2 * round }, true},
	} {
		var s Series
		for round := range 60 {
			s = append(s, Counts{c.kind: float64(c.amount(round))})
		}
		if table, growing := s.judge(level); (len(growing) > 0) != c.grows {
			t.Errorf("got %q for\n%s", growing, table)
		}
	}
}
