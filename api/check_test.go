package api

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"
)

// TestInvalidChecks changes a valid job in ways that make its checks invalid. "live" is a TCP check, and "ready" is an
// HTTP check.
func TestInvalidChecks(t *testing.T) {
	cases := map[string]struct {
		break_ func(task *Task, live, ready *Check)
		want   string
	}{
		"no name": {func(_ *Task, live, _ *Check) { live.Name = "" }, `check name "" must not be empty`},
		"name": {func(_ *Task, live, _ *Check) { live.Name = "A b" },
			`check name "A b" must contain only lowercase letters, digits and hyphens, and must not`},
		"two names": {func(_ *Task, live, _ *Check) { live.Name = "ready" }, `check "ready" is defined twice`},
		"no type": {func(_ *Task, live, _ *Check) { live.Type = "" },
			`check "live": type is required: must be one of http, https, tcp, grpc, exec, image`},
		"type": {func(_ *Task, live, _ *Check) { live.Type = "udp" },
			`invalid type "udp": must be one of http, https, tcp, grpc, exec, image`},
		"port": {func(_ *Task, live, _ *Check) { live.Port = "https" },
			`port "https" is not defined: must be one of admin, http`},
		"which port": {func(_ *Task, live, _ *Check) { live.Port = "" },
			"port is required: must be one of admin, http"},
		"no port": {func(k *Task, _, _ *Check) { k.Ports = nil },
			`check "live": tcp checks require a port, but the task defines none`},
		"path of tcp": {func(_ *Task, live, _ *Check) { live.Path = "/" }, "path is only allowed in http checks"},
		"method of tcp": {func(_ *Task, live, _ *Check) { live.Method = "GET" },
			"method is only allowed in http checks"},
		"headers of tcp": {func(_ *Task, live, _ *Check) { live.Headers = map[string]string{"A": "b"} },
			"headers is only allowed in http checks"},
		"body of tcp": {func(_ *Task, live, _ *Check) { live.Body = "x" }, "body is only allowed in http checks"},
		"command": {func(_ *Task, _, ready *Check) { ready.Command = []string{"x"} },
			"command is only allowed in exec checks"},
		"exec, no words": {func(_ *Task, live, _ *Check) { *live = execCheck() },
			`check "live": command is required for exec checks, for example ["pg_isready"]`},
		"exec, no word": {func(_ *Task, live, _ *Check) { *live = execCheck("", "x") },
			"command must start with a program name"},
		"exec, a NUL": {func(_ *Task, live, _ *Check) { *live = execCheck("sh", "a\x00b") }, "command"},
		"exec, a port": {func(_ *Task, live, _ *Check) { *live = execCheck("x"); live.Port = "http" },
			"port is not allowed in exec checks"},
		"exec, a path": {func(_ *Task, live, _ *Check) { *live = execCheck("x"); live.Path = "/" },
			"path is only allowed in http checks"},
		"relative path": {func(_ *Task, _, ready *Check) { ready.Path = "health" },
			`invalid path "health": use a path such as /health`},
		"path, control": {func(_ *Task, _, ready *Check) { ready.Path = "/a\r\nB: c" },
			"invalid path \"/a\\r\\nB: c\": use a path such as /health"},
		"method": {func(_ *Task, _, ready *Check) { ready.Method = "GET /" }, `invalid HTTP method "GET /"`},
		"header": {func(_ *Task, _, ready *Check) { ready.Headers["a b"] = "c" }, `invalid header name "a b"`},
		"header's value": {func(_ *Task, _, ready *Check) { ready.Headers["A"] = "b\r\nC: d" },
			`check "ready": headers: A must be at most 4096 bytes of printable text`},
		"body": {func(_ *Task, _, ready *Check) { ready.Body = strings.Repeat("x", maxValue+1) },
			"body must be at most 65536 bytes, got 65537"},
		"interval": {func(_ *Task, live, _ *Check) { live.Interval = -time.Second },
			"interval must be between 1s and 24h, got -1s"},
		"interval 0": {func(_ *Task, live, _ *Check) { live.Interval = 0 },
			"interval must be between 1s and 24h, got 0s"},
		"timeout": {func(_ *Task, live, _ *Check) { live.Timeout = -1 }, "timeout must be positive, got -1ns"},
		"long timeout": {func(_ *Task, live, _ *Check) { live.Timeout = 25 * time.Hour },
			"timeout must be at most 24h, got 25h"},
		"start period": {func(_ *Task, live, _ *Check) { live.StartPeriod = -1 },
			"start_period must be between 0 and 24h, got -1ns"},
		"success": {func(_ *Task, live, _ *Check) { live.SuccessBeforePassing = 0 },
			"success_before_passing must be between 1 and 1000, got 0"},
		"failures": {func(_ *Task, live, _ *Check) { live.FailuresBeforeCritical = -1 },
			"failures_before_critical must be between 1 and 1000, got -1"},
		"restart": {func(_ *Task, live, _ *Check) { live.RestartAfter = -1 },
			"restart_after must be between 0 and 1000, got -1"},
		"too many": {func(k *Task, _, _ *Check) { k.Checks = make([]Check, MaxChecks+1) },
			"at most 16 checks are allowed, got 17"},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			j := validJob()
			k := j.Tasks[0]
			c.break_(k, &k.Checks[0], &k.Checks[1])
			err := j.Validate()
			if err == nil || !strings.Contains(err.Error(), c.want) ||
				strings.ContainsAny(err.Error(), "\r\n\x1b\x00") {
				t.Errorf("got %v, want one line with %q", err, c.want)
			}
		})
	}
}

func execCheck(command ...string) Check {
	c := DefaultCheck("live")
	c.Type = CheckExec
	c.Command = command
	c.Timeout = time.Second
	return c
}

func TestCheckDefaults(t *testing.T) {
	var task Task
	err := json.Unmarshal([]byte(`{"Name":"web","Image":"x","Ports":[{"Label":"http"}],"Checks":[`+
		`{"Name":"up","Type":"http"},{"Name":"on","Type":"tcp","Interval":1000000000,"StartPeriod":0}]}`), &task)
	if err != nil {
		t.Fatal(err)
	}
	j := &Job{Name: "web", Tasks: []*Task{&task}}
	j.Canonicalize()
	if err := j.Validate(); err != nil {
		t.Fatal(err)
	}
	on, up := task.Checks[0], task.Checks[1]
	if on.Port != "http" || on.Timeout != time.Second || on.StartPeriod != 0 {
		t.Errorf("got check on: %+v", on)
	}
	if up.Port != "http" || up.Path != "/" || up.Method != "GET" || up.Interval != DefaultCheckInterval ||
		up.Timeout != DefaultCheckTimeout ||
		up.StartPeriod != DefaultCheckStartPeriod || up.FailuresBeforeCritical != 3 || up.SuccessBeforePassing != 1 ||
		up.RestartAfter != 0 {
		t.Errorf("got check up: %+v", up)
	}
	if err := json.Unmarshal([]byte(`{"Checks":[{"Intervall":1}]}`), &task); err == nil {
		t.Error("accepted an unknown field")
	}
}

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

func TestUncheckedPublishedPorts(t *testing.T) {
	task := Task{
		Ports:  []Port{{Label: "http"}, {Label: "checked"}, {Label: "private"}, {Label: "off", NoCheck: true}},
		Routes: []Route{{Port: "http"}, {Port: "checked"}, {Port: "off"}},
		Checks: []Check{{Type: CheckExec, Port: "http"}, {Type: CheckHTTP, Port: "checked"}},
	}
	if got := task.UncheckedPublishedPorts(); len(got) != 1 || got[0] != "http" {
		t.Errorf("got %q, want only http", got)
	}
}
