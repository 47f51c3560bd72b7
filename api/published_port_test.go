package api

import (
	"fmt"
	"strings"
	"testing"
)

func TestPublishedPortsAreValidated(t *testing.T) {
	const v4, v6 = "127.0.0.1", "::1"
	for _, c := range []struct {
		mode  string
		ports []Port
		want  string
	}{
		{"", []Port{{Static: 80, Address: v4}, {Static: 80, Address: v6}, {Static: 80, Protocol: PortUDP}}, "<nil>"},
		{"", []Port{{Static: 80, Address: v4}, {Static: 80, To: 81, Address: v6}}, "80 is already used"},
		{"", []Port{{Static: 80, Address: v6}, {Static: 80, Address: "0::1"}}, "80 is already used"},
		{"", []Port{{Static: 89}, {Static: 80, Count: 10, Address: v4}}, "89 is already used"},
		{"", []Port{{Static: 90}, {Static: 80, Count: 10, Address: v4}}, "<nil>"},
		{"", []Port{{Static: 80, Count: 10}}, "a range of ports needs"},
		{"", []Port{{Static: 80, To: 65535, Count: 2, Address: v4}}, "ends at port 65536"},
		{"", []Port{{Address: "::ffff:0.0.0.0"}}, "set public = true"},
		{"", []Port{{Address: "192.0.2.1", Allow: AllowList{"web"}}}, "open to everyone"},
		{ModeHost, []Port{{To: 80, Count: 2}}, "<nil>"},
		{ModeHost, []Port{{To: 80, Static: 81}}, "another number"},
		{ModeHost, []Port{{To: 80, Public: new(false)}}, "the program chooses"},
		{ModeNone, []Port{{}}, "cannot have ports"},
	} {
		for i := range c.ports {
			c.ports[i].Label = fmt.Sprint("p", i)
		}
		task := &Task{Ports: c.ports, Config: map[string]any{"network_mode": c.mode}}
		task.canonicalizePorts()
		if got := fmt.Sprint(task.validatePorts()); !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %s, want %s", c.ports, got, c.want)
		}
	}
	if !(Port{Static: 5000, Count: 1000}).Privileged() {
		t.Error("a range around the agent's ports is not privileged")
	}
}

func TestTasksOnOneNodeShareNoPort(t *testing.T) {
	for static, refused := range map[int]bool{49: false, 59: true, 60: false} {
		j := &Job{Together: true, Tasks: []*Task{
			{Name: "a", Count: 1, Ports: []Port{{Static: 50, Count: 10}, {Static: 53, Protocol: PortUDP}}},
			{Name: "b", Count: 1, Ports: []Port{{Static: static, Protocol: PortUDP}}}}}
		if err := j.validateTogether(); (err != nil) != refused {
			t.Errorf("port %d: %v", static, err)
		}
	}
}
