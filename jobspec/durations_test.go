package jobspec

import (
	"testing"
	"time"
)

func TestDurationsHaveDays(t *testing.T) {
	const source = `task "report" {
		type = "batch"
		driver = "fake"
		max_run_duration = "1d8h"
		config { run_for = "1d" }
	}`
	f, err := Parse([]byte(source), "f.hcl", nil)
	if err != nil {
		t.Fatal(err)
	}
	// Clients of the first release read the driver's options too, and know no days.
	if task := f.Jobs[0].Tasks[0]; task.MaxRunDuration != 32*time.Hour || task.Config["run_for"] != "24h" {
		t.Errorf("got %v and %v", task.MaxRunDuration, task.Config)
	}
}
