package api

import "testing"

func TestRestartDefaultOfJSONJob(t *testing.T) {
	for job, want := range map[string]Restart{
		`{"Tasks": [{}]}`:                  DefaultRestart(),
		`{"Type": "batch", "Tasks": [{}]}`: DefaultBatchRestart(),
		`{"Type": "batch", "Tasks": [{"Restart": {"Attempts": -1}}]}`: DefaultRestart(),
	} {
		var s Submission
		if err := DecodeJSON([]byte(`{"Job": `+job+`}`), &s); err != nil {
			t.Fatalf("%s: %v", job, err)
		}
		if got := s.Job.Tasks[0].Restart; got != want {
			t.Errorf("%s: got %+v, want %+v", job, got, want)
		}
	}
}
