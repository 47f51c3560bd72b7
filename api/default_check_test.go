package api

import (
	"slices"
	"testing"
)

func TestDefaultChecks(t *testing.T) {
	http, admin, dns := Port{Label: "http"}, Port{Label: "admin"}, Port{Label: "dns", Protocol: PortUDP}
	for name, c := range map[string]struct {
		task Task
		want []string
	}{
		"only TCP port": {Task{Ports: []Port{dns, http}}, []string{"http"}},
		"two ports":     {Task{Ports: []Port{admin, http}}, nil},
		"routed":        {Task{Ports: []Port{admin, http}, Routes: []Route{{Port: "http"}}}, []string{"http"}},
		"exposed": {Task{Ports: []Port{admin, dns, http}, Exposes: []Expose{{Port: "admin"}, {Port: "dns"}}},
			[]string{"admin"}},
		"turned off": {Task{Ports: []Port{{Label: "http", NoCheck: true}}}, nil},
		"own check":  {Task{Ports: []Port{http}, Checks: []Check{{Name: "up"}}}, nil},
	} {
		var got []string
		for _, check := range c.task.DefaultChecks(JobService) {
			got = append(got, check.Port)
			if check.RestartAfter != 0 {
				t.Errorf("%s: the default check restarts instances", name)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got checks on %v, want %v", name, got, c.want)
		}
		if len(c.task.DefaultChecks(JobBatch)) > 0 {
			t.Errorf("%s: a batch job has a default check", name)
		}
	}
}
