package docker

import (
	"strings"
	"testing"

	"cube/client/driver"
)

func TestNameShowsJobAndTask(t *testing.T) {
	d, long := &Driver{}, strings.Repeat("x", 63)
	key := driver.Key{Allocation: 7, Restarts: 2}
	for _, c := range []struct{ job, task, want string }{
		{"shop", "web", "cube-shop-web-"},
		{"team:report/periodic-17", "mail", "cube-team-report-periodic-17-mail-"},
		{long, "web", "cube-" + long[:35] + "-web-"},
		{"shop", long, "cube-shop-" + long[:34] + "-"},
		{long, long, "cube-" + long[:19] + "-" + long[:19] + "-"},
	} {
		got, want := d.nameOf(c.job, c.task, key), c.want+d.text.Format(key.Allocation)+"-2"
		if got != want || len(got) > maxName {
			t.Errorf("the container is called %s, want %s", got, want)
		}
	}
}
