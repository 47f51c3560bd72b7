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
