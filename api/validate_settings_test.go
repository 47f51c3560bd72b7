package api

import "testing"

// A server of the first release would take a duration with days as unset.
func TestSettingsAreStoredWithoutDays(t *testing.T) {
	s := Settings{Backups: []BackupStore{{To: "/a", Every: "1d"}, {To: "/b", Every: "90m"}},
		Scheduling: SchedulingSettings{NodeGrace: "1d1s", DisconnectAfter: "2d"}}
	if err := s.Complete(&Settings{}); err != nil {
		t.Fatal(err)
	}
	got := [...]string{s.Backups[0].Every, s.Backups[1].Every, s.Scheduling.NodeGrace, s.Scheduling.DisconnectAfter}
	if want := [...]string{"24h", "90m", "24h0m1s", "48h"}; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
