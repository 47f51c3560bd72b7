package cubetest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cube/api"
)

// uploads is a job whose program keeps writing to its volume "rows", while only the test writes to "files".
type uploads struct {
	*operator
	machine *Agent
}

func withUploads(t *testing.T, filesBlock string, story func(uploads)) {
	withOperator(t, 1, func(o *operator) {
		o.consents = true
		s := uploads{o, o.machineOf("db")}
		o.must("stop db")
		o.runOn(s.machine, "default", writingTask("rows", "backup {}", `volume "files" {
			destination = "/files"
			`+filesBlock+`
		}`))
		s.upload("first")
		o.pause(180)
		story(s)
	})
}

func (s uploads) upload(text string) {
	s.machine.check(os.WriteFile(s.machine.DataDir()+"/client/volumes/files_rows/upload", []byte(text), 0o600))
}

func (s uploads) backups(volume string) []api.VolumeBackup {
	list, err := s.Up().ListVolumeBackups(s.t.Context(), volume, api.VolumeBackupSelector{})
	s.machine.check(err)
	return list.Backups
}

func (s uploads) wantUpload(want string) {
	s.t.Helper()
	if got := s.cube("volume backup get files_rows latest upload").out; got != want {
		s.t.Fatalf("the latest backup has %q, want %q:\n%s", got, want, s.cube("volume status files_rows").out)
	}
}

func TestChangedFileIsInTheStoreWithinAMinute(t *testing.T) {
	withUploads(t, "backup {}", func(s uploads) {
		for i, text := range []string{"one", "two", "six"} {
			s.pause(17 * i)
			s.upload(text)
			s.pause(60)
			s.wantUpload(text)
		}
		files, rows := len(s.backups("files_rows")), len(s.backups("rows_rows"))
		s.pause(600)
		if now := len(s.backups("files_rows")); now != files || len(s.backups("rows_rows")) < rows+10 {
			t.Errorf("in ten minutes, the unchanged volume has got %d backups, and the busy one %d", now-files,
				len(s.backups("rows_rows"))-rows)
		}
		s.expect(0, "volume list", "unchanged")
		s.expect(0, "volume status files_rows", "within 1m of a change", "Unchanged")
		s.expect(0, "cluster status", "files_rows loses up to 1m of writes", "rows_rows loses up to 1m of writes")

		s.lose(s.machine)
		plan, err := s.Up().PlanNodeRecovery(s.t.Context(), s.machine.Name)
		s.machine.check(err)
		for _, step := range plan.Steps {
			ofSite := step.Job == "rows"
			if ofSite && (step.Lost > 2*time.Minute || len(step.Warnings) > 0 || step.Backup != "") {
				t.Errorf("the latest backups don't count as one moment of the last minute: %+v", step)
			}
		}
	})
}

// The second volume's restore has to know that its old backup counts for the moment that the first one has got.
func TestRecoveryGoesOnWithTheUnchangedVolume(t *testing.T) {
	withUploads(t, "backup {}", func(s uploads) {
		s.pause(120)
		s.lose(s.machine)
		s.must("volume restore -to " + machineAfter(s.machine.Name) + " rows_rows " + s.backups("rows_rows")[0].ID[:8])
		plan, err := s.Up().PlanNodeRecovery(s.t.Context(), s.machine.Name)
		s.machine.check(err)
		for _, step := range plan.Steps {
			if step.Job == "rows" && (step.Volume != "files_rows" || len(step.Warnings) > 0) {
				t.Errorf("got %+v", step)
			}
		}
		s.must("node recover " + s.machine.Name)
		s.Runs("rows", 1, time.Minute)
	})
}

func TestOnlyTheDefaultScheduleFollowsChanges(t *testing.T) {
	withOperator(t, 1, func(o *operator) {
		o.consents = true
		m := o.machineOf("db")
		o.must("stop db")
		idle := func(name, every string) string {
			return strings.Replace(writingTask(name, "backup { "+every+" }", ""), `PATHS = "/data"`, `PATHS = ""`, 1)
		}
		o.runOn(m, "default", idle("follows", "")+idle("fixed", `every = "6h"`))
		write := func(text string) {
			for _, volume := range []string{"follows_follows", "fixed_fixed"} {
				m.check(os.WriteFile(filepath.Join(m.DataDir(), "client/volumes", volume, "f"), []byte(text), 0o600))
			}
			o.pause(120)
		}
		want := func(follows, fixed int) {
			t.Helper()
			got := [2]int{len(o.backupsOf("follows_follows")) - 1, len(o.backupsOf("fixed_fixed")) - 1}
			if got != [2]int{follows, fixed} {
				t.Fatalf("the volumes have %v backups, want %d and %d:\n%s", got, follows, fixed, o.cube("status").out)
			}
		}
		write("1")
		write("2")
		want(2, 1)
		o.pause(1800)
		want(2, 1)
		m.check(m.Stop()) // The next agent can't tell what has changed.
		m.Start()
		o.pause(120)
		want(3, 1)
	})
}
