package cgroup

import (
	"slices"
	"testing"
)

func TestNodeRanOut(t *testing.T) {
	kill := func(cause, victim string) string {
		return "6,812,170451,-;oom-kill:constraint=CONSTRAINT_NONE,nodemask=(null),cpuset=web,mems_allowed=0," +
			cause + ",task_memcg=" + victim + ",task=hello,pid=32,uid=0\n"
	}
	own, machine := kill("oom_memcg=/docker/web", "/docker/web"), kill("global_oom", "/docker/web")
	for name, c := range map[string]struct {
		log  []string
		want bool
	}{
		"no log":               {nil, false},
		"its own limit":        {[]string{own}, false},
		"the machine":          {[]string{own, machine}, true},
		"the machine, earlier": {[]string{machine, own}, false},
		"a limit on all tasks": {[]string{kill("oom_memcg=/docker", "/docker/web")}, true},
		"another victim":       {[]string{kill("global_oom", "/docker/db")}, false},
	} {
		if got := nodeRanOut(slices.Values(c.log), "web"); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
