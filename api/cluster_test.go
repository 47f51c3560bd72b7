package api

import "testing"

func TestRestartDefaultOfJSONJob(t *testing.T) {
	const periodic = `{"Type": "batch", "Periodic": {}, "Tasks": `
	for job, want := range map[string]Restart{
		`{"Tasks": [{}]}`:                                             DefaultRestart(),
		`{"Type": "batch", "Tasks": [{}]}`:                            DefaultBatchRestart(),
		`{"Type": "batch", "Tasks": [{"Restart": {"Attempts": -1}}]}`: DefaultRestart(),

		periodic + `[{}]}`: DefaultPeriodicRestart(),
		periodic + `[{"Restart": {"Attempts": 2, "MaxDelay": 10000000000}}]}`: DefaultBatchRestart(),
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
