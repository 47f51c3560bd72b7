package api

import (
	"slices"
	"strings"
	"testing"
)

func TestOnlyAMountAtTheSamePathDeclaresAVolume(t *testing.T) {
	task := &Task{
		Volumes:        []VolumeRequest{{Destination: "/up/volume"}},
		SharedMounts:   []VolumeRequest{{Destination: "/shared"}},
		EphemeralDisks: []EphemeralDisk{{"/one"}, {"/two"}},
		Artifacts:      []Artifact{{Destination: "/files"}},
		Config:         map[string]any{"tmpfs": []any{"/run/:size=1m"}, "host_paths": []any{"/srv:/host:ro"}},
	}
	image := map[string]struct{}{}
	for p := range strings.FieldsSeq("/up /up/volume/ /up/volume/in /shared /one /two /files /run /srv /host /sys/fs") {
		image[p] = struct{}{}
	}
	if got := task.Undeclared(ImageVolumePaths(image)); !slices.Equal(got, []string{"/srv", "/up", "/up/volume/in"}) {
		t.Errorf("undeclared: %q", got)
	}
}

func TestVolumeNameAt(t *testing.T) {
	seen := map[string]bool{}
	long := strings.Repeat("/dir", 30)
	for _, p := range []string{"/Data/.x_", "/ä", "/ö", long + "/a", long + "/b"} {
		name := VolumeNameAt("db", p)
		if err := CheckName(name); err != nil || seen[name] {
			t.Errorf("%s gets the name %q: %v", p, name, err)
		}
		seen[name] = true
	}
}
