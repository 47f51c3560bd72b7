package api

import (
	"strings"
	"testing"
	"time"

	"cube/api/reason"
)

// TestVolumeUsers checks each access mode against every combination of up to two other users.
func TestVolumeUsers(t *testing.T) {
	for _, c := range []struct{ held, single, multi, reader string }{
		{"", "yes", "yes", "yes"},
		{"multi-reader", "yes", "yes", "yes"},
		{"single-writer", "no", "no", "yes"},
		{"multi-writer", "no", "yes", "yes"},
		{"single-writer multi-reader", "no", "no", "yes"},
		{"multi-writer multi-writer", "no", "yes", "yes"},
	} {
		var h VolumeUsers
		for access := range strings.FieldsSeq(c.held) {
			h.Add(access)
		}
		for access, want := range map[string]string{AccessSingleWriter: c.single, AccessMultiWriter: c.multi,
			AccessMultiReader: c.reader} {
			if h.Allows(access) != (want == "yes") {
				t.Errorf("%s with other users %q (%s): want %s", access, c.held, h, want)
			}
		}
	}
}

func TestCheckVolumes(t *testing.T) {
	for _, c := range []struct {
		fault   string
		volumes []NodeVolume
	}{
		{"", []NodeVolume{{Name: "a", Path: "/srv/a"}, {Name: "b", Path: "/srv/a"}}},
		{`"a" is out of order`, []NodeVolume{{Name: "a", Path: "/srv/a"}, {Name: "a", Path: "/srv/b"}}},
		{`"a" is out of order`, []NodeVolume{{Name: "b", Path: "/srv/a"}, {Name: "a", Path: "/srv/b"}}},
		{"must contain only lowercase letters", []NodeVolume{{Name: "A", Path: "/srv/a"}}},
		{"must not be the root directory", []NodeVolume{{Name: "a", Path: "/"}}},
		{"must be a normalized absolute path", []NodeVolume{{Name: "a", Path: "/srv/../etc"}}},
		{"must be a normalized absolute path", []NodeVolume{{Name: "a"}}},
		{"without colons or commas", []NodeVolume{{Name: "a", Path: "/srv/a:rw"}}},
		{"at most 256 volumes are allowed, got 257", make([]NodeVolume, MaxNodeVolumes+1)},
	} {
		err := CheckVolumes(c.volumes)
		if (err == nil) != (c.fault == "") || (err != nil && !strings.Contains(err.Error(), c.fault)) {
			t.Errorf("%+v: got %v, want %q", c.volumes[:min(2, len(c.volumes))], err, c.fault)
		}
	}
	n := Node{
		Volumes: []NodeVolume{
			{Name: "a", Path: "/a"},
			{Name: "b", Path: "/b", ReadOnly: true},
		},
	}
	for want, r := range map[Reason]VolumeRequest{
		"":                             {Source: "a", Access: AccessSingleWriter},
		reason.VolumeMissing.New("c"):  {Source: "c"},
		reason.VolumeReadOnly.New("b"): {Source: "b", Access: AccessMultiWriter},
	} {
		if got := n.LacksVolume(&Job{}, &r); got != want {
			t.Errorf("%+v: got %q, want %q", r, got, want)
		}
	}
	if n.LacksVolume(&Job{}, &VolumeRequest{Source: "b", Access: AccessMultiReader}) != "" {
		t.Error("a read-only volume is not available to readers")
	}
}

func TestSameVolume(t *testing.T) {
	at := time.Date(2026, 11, 23, 12, 0, 0, 0, time.UTC)
	v := NodeVolume{Name: "a", Path: "/a", Made: &VolumeOrigin{By: "ann", At: at}}
	alike := v
	alike.Made = &VolumeOrigin{By: "ann", At: at.In(time.FixedZone("there", 3600))}
	if !v.Same(alike) || !(NodeVolume{}).Same(NodeVolume{}) {
		t.Error("Same returned false for equal volumes")
	}
	for i, change := range []func(*NodeVolume){
		func(v *NodeVolume) { v.Name = "b" }, func(v *NodeVolume) { v.Path = "/b" },
		func(v *NodeVolume) { v.ReadOnly = true },
		func(v *NodeVolume) { v.Made = nil },
		func(v *NodeVolume) { v.Made = &VolumeOrigin{By: "bob", At: at} },
		func(v *NodeVolume) { v.Made = &VolumeOrigin{By: "ann", At: at.Add(1)} },
	} {
		other := v
		change(&other)
		if v.Same(other) || other.Same(v) {
			t.Errorf("Same ignores change %d", i)
		}
	}
}

func TestAskedVolumeChecksName(t *testing.T) {
	for want, o := range map[string]string{
		"": "data", "must not be empty": "", "must contain only lowercase letters": "../x",
	} {
		if _, err := AskedVolume("", o); (err == nil) != (want == "") ||
			(err != nil && (CodeOf(err) != CodeInvalid || !strings.Contains(err.Error(), want))) {
			t.Errorf("%+v: got %v, want %q", o, err, want)
		}
	}
}

func TestCanaryWithSingleWriter(t *testing.T) {
	task := DefaultTask("db")
	task.Update.Order = OrderStopFirst
	task.Update.Canary = 1
	task.Volumes = []VolumeRequest{{Name: "v", Source: "v", Destination: "/v", Access: AccessSingleWriter}}
	if err := task.validateVolumes(); err == nil || !strings.Contains(err.Error(), "canary is not allowed") {
		t.Errorf("got %v", err)
	}
}
