package submit

import "testing"

func TestMountOverlaps(t *testing.T) {
	for source, want := range map[string]bool{"/srv/app": true, "/srv": true, "/srv/app/db": true,
		"/host_mnt/srv/app": true, "/srv/app2": false, "/": false, "": false} {
		if got := (localMount{Source: source}).overlaps("/srv/app"); got != want {
			t.Errorf("%q: got %t", source, got)
		}
	}
}
