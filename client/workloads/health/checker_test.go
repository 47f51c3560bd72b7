package health

import (
	"net/netip"
	"strings"
	"testing"

	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/client/driver"
	"cube/internal/model"
)

func TestPortProblem(t *testing.T) {
	ports := []api.PortBinding{{Label: "http", Host: 20001, To: 8080}, {Label: "peers", Host: 20002, To: 4369}}
	for _, c := range []struct {
		sockets   string
		onHost    bool
		tryIPv6   bool
		connects  bool
		want      string
		elsewhere bool
	}{
		{sockets: "0.0.0.0:8080"},
		{sockets: "127.0.0.1:8080 [::]:8080"},
		{sockets: "127.0.0.1:20001", onHost: true},
		{sockets: "172.27.0.5:8080", connects: true},
		{sockets: "172.27.1.5:8080", elsewhere: true,
			want: "listens on 172.27.1.5:8080, which can't be reached from outside. Make it listen on 0.0.0.0:8080"},
		{sockets: "10.0.0.5:20001", onHost: true, elsewhere: true,
			want: "listens on 10.0.0.5:20001, which can't be reached from outside. Make it listen on 0.0.0.0:20001"},
		{sockets: "[::]:8080", tryIPv6: true, connects: true},
		{sockets: "0.0.0.0:8080 [::]:8080", tryIPv6: true},
		{sockets: "[::]:8080", tryIPv6: true, elsewhere: true,
			want: "listens on [::]:8080, which can't be reached from outside. Make it listen on 0.0.0.0:8080"},
		{want: "nothing listens on port 8080"},
		{sockets: "0.0.0.0:4369", want: "nothing listens on port 8080"},
		{sockets: "127.0.0.1:3000", want: "listens on 127.0.0.1:3000, but Cube calls it on port 8080", elsewhere: true},
		{sockets: "0.0.0.0:3000 127.0.0.1:8080", elsewhere: true,
			want: "listens on 127.0.0.1:8080, which can't be reached from outside. Make it listen on 0.0.0.0:8080"},
	} {
		s := driver.Sockets{OnHost: c.onHost}
		for text := range strings.FieldsSeq(c.sockets) {
			s.Addresses = append(s.Addresses, netip.MustParseAddrPort(text))
		}
		problem := portProblem(s, ports[0], ports, "127.0.0.1", c.tryIPv6, func() bool { return c.connects })
		if got := wording.Reason(problem); got != c.want {
			t.Errorf("%q: got %q, want %q", c.sockets, got, c.want)
		}
		if got := model.ListensElsewhere(reason.Check.New("http", string(problem))); got != c.elsewhere {
			t.Errorf("%q: listens elsewhere is %v", c.sockets, got)
		}
	}
}

func TestRunProbe(t *testing.T) {
	listens := func() (api.Reason, bool) { return "", true }
	unknown := func() (api.Reason, bool) { return "", false }
	silent := func() (api.Reason, bool) { return "nothing listens", true }
	for name, c := range map[string]struct {
		isDefault     bool
		diagnose      portDiagnosis
		connect, want string
	}{
		"a program that closes at once": {true, listens, "closed", ""},
		"only the engine's proxy":       {true, silent, "closed", "nothing listens"},
		"sockets that can't be seen":    {true, unknown, "refused", "refused"},
		"a sandbox with its own stack":  {true, silent, "", ""},
		"a check of its own":            {false, listens, "status 500", "status 500"},
		"its own check, wrong port":     {false, silent, "refused", "nothing listens"},
	} {
		if got := runProbe(c.isDefault, c.diagnose, func() string { return c.connect }); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestPassingCheckDoesNotHideAnUnreachableListener(t *testing.T) {
	finds := func(problem api.Reason, awaitsVisitors bool) publishedPort {
		return publishedPort{func() (api.Reason, bool) { return problem, true }, awaitsVisitors}
	}
	loopback := reason.OtherAddress.New(netip.MustParseAddrPort("127.0.0.1:80"), 80)
	otherPort := reason.OtherPort.New("0.0.0.0:8000", 80)
	// A task with a check of its own decides itself whether it has to listen at all.
	ports := []publishedPort{finds("", true), finds(reason.NotListening.New(81), true), finds(otherPort, false)}
	if got := findUnreachableListener(ports); got != "" {
		t.Errorf("got %q, want no failure", got)
	}
	for want, awaitsVisitors := range map[api.Reason]bool{loopback: false, otherPort: true} {
		if got := findUnreachableListener(append(ports, finds(want, awaitsVisitors))); got != string(want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
