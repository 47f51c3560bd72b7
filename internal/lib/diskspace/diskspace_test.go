package diskspace

import (
	"testing"

	"cube/api"
)

func TestShortage(t *testing.T) {
	const mib, gib = 1 << 20, 1 << 30
	disk := func(free int64) Space { return Space{Size: 100 * gib, Free: free, Inodes: 1e6, FreeInodes: 5e5} }
	var got api.LowDisk
	for _, step := range []struct {
		what  string
		space Space
		want  api.LowDisk
	}{
		{"half empty", disk(50 * gib), api.LowDisk{}},
		{"just above the threshold", disk(10*gib + 500*mib), api.LowDisk{}},
		{"low", disk(9 * gib), api.LowDisk{Level: api.DiskLow, Percent: 91}},
		{"a little more room changes nothing", disk(10*gib + 500*mib), api.LowDisk{Level: api.DiskLow, Percent: 91}},
		{"the figure follows", disk(6 * gib), api.LowDisk{Level: api.DiskLow, Percent: 94}},
		{"critical", disk(2 * gib), api.LowDisk{Level: api.DiskCritical, Percent: 98}},
		{"not yet full", disk(150 * mib), api.LowDisk{Level: api.DiskCritical, Percent: 100}},
		{"full", disk(50 * mib), api.LowDisk{Level: api.DiskFull, Percent: 100}},
		{"still full", disk(150 * mib), api.LowDisk{Level: api.DiskFull, Percent: 100}},
		{"repaired", disk(20 * gib), api.LowDisk{}},
		{"a tenth of a large disk", Space{Size: 4000 * gib, Free: 100 * gib}, api.LowDisk{}},
		{"few inodes", Space{Size: gib, Free: gib, Inodes: 1000, FreeInodes: 50},
			api.LowDisk{Level: api.DiskLow, Percent: 95, Inodes: true}},
		{"no inodes", Space{Size: gib, Free: 50 * mib, Inodes: 1000},
			api.LowDisk{Level: api.DiskFull, Percent: 100, Inodes: true}},
		{"no size, such as /proc", Space{}, api.LowDisk{}},
	} {
		got = step.space.Shortage(got)
		if got != step.want {
			t.Errorf("%s: got %+v, want %+v", step.what, got, step.want)
		}
	}
}
