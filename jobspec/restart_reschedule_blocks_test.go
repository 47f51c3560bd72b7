package jobspec

import (
	"testing"
	"time"

	"cube/api"
)

func TestRestartDefaults(t *testing.T) {
	limited := api.Restart{Attempts: 5, Interval: 24 * time.Hour, Delay: time.Second, MaxDelay: 5 * time.Minute,
		Mode: api.RestartFail}
	for settings, want := range map[string]api.Restart{
		``:                  api.DefaultRestart(),
		`type = "batch"`:    api.DefaultBatchRestart(),
		`type = "sysbatch"`: api.DefaultBatchRestart(),
		"type = \"batch\"\nrestart { attempts = 5 }":     limited,
		"type = \"batch\"\nrestart { attempts = -1 }":    api.DefaultRestart(),
		"type = \"batch\"\nrestart { mode = \"delay\" }": api.DefaultRestart(),
	} {
		file, err := Parse([]byte("task \"a\" {\nimage = \"a\"\n"+settings+"\n}\n"), "a.hcl", nil)
		if err != nil {
			t.Fatalf("%s: %v", settings, err)
		}
		if got := file.Jobs[0].Tasks[0].Restart; got != want {
			t.Errorf("%s: got %+v, want %+v", settings, got, want)
		}
	}
}

func TestPeriodicJobRunsOnceUnlessItAsksForRetries(t *testing.T) {
	for settings, want := range map[string]bool{
		``:                            true,
		`max_run_duration = "1h"`:     true,
		`restart { attempts = 0 }`:    true,
		`reschedule { attempts = 0 }`: true,
		`restart { attempts = 1 }`:    false,
		`restart { delay = "1m" }`:    false,
		`restart { mode = "delay" }`:  false,
		`reschedule { attempts = 1 }`: false, // although that is the default of other batch jobs
	} {
		const head = "task \"a\" {\nimage = \"a\"\ntype = \"batch\"\nperiodic { crons = [\"@daily\"] }\n"
		file, err := Parse([]byte(head+settings+"\n}\n"), "a.hcl", nil)
		if err != nil {
			t.Fatalf("%s: %v", settings, err)
		}
		if j := file.Jobs[0]; j.RunsOnce(j.Tasks[0]) != want || j.Periodic.AllowsOverlap() {
			t.Errorf("%s: got %+v and %+v", settings, j.Tasks[0].Restart, j.Tasks[0].Reschedule)
		}
	}
}
