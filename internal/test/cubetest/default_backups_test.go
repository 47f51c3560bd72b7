package cubetest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cube/api"
)

// unaskedTask is a writingTask whose volume says nothing about backups.
func unaskedTask(name, rest string) string {
	return strings.Replace(writingTask(name, "", rest), noBackup, "", 1)
}

func (o *operator) hasBackups(volume string) bool { return len(o.backupsOf(volume)) > 1 }

// runText returns the line that runs a file with the given content.
func (o *operator) runText(source string) string {
	file := filepath.Join(o.dir, "other.hcl")
	o.Servers[0].check(os.WriteFile(file, []byte(source), 0o600))
	return "run " + file
}

func TestEveryVolumeIsBackedUpUnlessItSaysNo(t *testing.T) {
	withOperator(t, 1, func(o *operator) {
		m := o.machineOf("db")
		o.runOn(m, "default", unaskedTask("plain", `volume "untouched" { destination = "/untouched" }`)+
			writingTask("refuses", "", "")+writingTask("copied", "replicated = true", ""))
		for _, volume := range []string{"plain_plain", "untouched_plain", "refuses_refuses", "copied_copied"} {
			want := volume == "plain_plain"
			if o.hasBackups(volume) != want {
				t.Errorf("volume %s has backups: %t, want %t", volume, !want, want)
			}
		}
		o.pause(7 * 3600)
		o.expect(0, "volume status plain_plain", "within 1m of a change")
		if status := o.cube("status").out; strings.Contains(status, "Backup") {
			t.Errorf("a volume without files is a problem:\n%s", status)
		}

		before := o.dataOf(&app{name: "plain"}).rows
		o.consents = true
		o.lose(m)
		o.must("node recover " + m.Name)
		o.Runs("plain", 1, time.Minute)
		if got := o.dataOf(&app{name: "plain"}).rows; !continues(got, before[:len(before)*99/100]) {
			t.Errorf("%d of %d rows are back", len(got), len(before))
		}
	})
}

func TestEndingUnaskedBackupsNeedsConsent(t *testing.T) {
	withOperator(t, 1, func(o *operator) {
		o.runOn(o.machineOf("db"), "default", writingTask("app", backedUp, ""))
		o.consents = false
		o.expect(0, o.runText(unaskedTask("app", ""))) // The default takes over.
		o.pause(120)
		o.expect(0, "volume status app_app", "within 1m of a change")
		o.expect(1, o.runText(writingTask("app", "", "")), "would end", "-accept-loss app_app")
		o.expect(1, o.runText(writingTask("app", "replicated = true", "")), "would end")
		o.expect(1, o.runText(writingTask("app", "backup = false\nbackup {}", "")), "remove one of them")
		o.expect(0, o.runText(writingTask("app", "", ""))+" -accept-loss app_app")
		o.pause(10)
		o.expect(0, "volume status app_app", "= off")
		o.expect(0, "volume list", " off ")
		o.expect(0, "cluster status", "app_app loses all writes since its backups were turned off")
	})
}

// A queue's directory becomes empty in normal use. A database must not start over beside its backup.
func TestEmptiedVolumeWithUnaskedBackups(t *testing.T) {
	withOperator(t, 1, func(o *operator) {
		m := o.machineOf("db")
		silent := strings.NewReplacer(`PATHS = "/data"`, `PATHS = ""`)
		o.runOn(m, "default", silent.Replace(unaskedTask("queue", "")+unaskedTask("sql", "database = true")))
		each := func(do func(file string) error) {
			for _, volume := range []string{"queue_queue", "sql_sql"} {
				m.check(do(filepath.Join(m.DataDir(), "client/volumes", volume, "file")))
			}
			o.pause(200)
		}
		each(func(file string) error { return os.WriteFile(file, []byte("1"), 0o600) })
		if !o.hasBackups("queue_queue") || !o.hasBackups("sql_sql") {
			t.Fatal(o.cube("volume list").out)
		}
		each(os.Remove)
		o.cube("restart -detach queue")
		o.cube("restart -detach sql")
		o.pause(60)
		o.Runs("queue", 1, time.Minute)
		status := strings.Join(strings.Fields(o.cube("status").out), " ")
		for _, want := range []string{"cube volume backup list queue_queue", "cube volume restore sql_sql latest"} {
			if !strings.Contains(status, want) {
				t.Errorf("the status doesn't say %q:\n%s", want, status)
			}
		}
	})
}

const (
	continuousBlock = "backup {\nevery = \"1m\"\ncontinuous = \"postgres\"\n}"
	fakeDriver      = `driver = "fake"`
	fakeDatabase    = fakeDriver + "\ndatabase = true"
)

func TestPostgresKeepsItsLogWithoutItsBlock(t *testing.T) {
	withOperator(t, 1, func(o *operator) {
		o.consents = false
		o.expect(0, o.rewritten(o.apps[0], continuousBlock, "", fakeDriver, fakeDatabase))
		o.pause(120)
		o.expect(0, "volume list", "continuous")
		if status := o.cube("volume status db-data_db").out; strings.Contains(status, "Gap") {
			t.Errorf("the log has a gap:\n%s", status)
		}
	}, variety{postgres: true}.apply)
}

func TestPostgresMustBeAbleToStartWithItsSlot(t *testing.T) {
	withOperator(t, 1, func(o *operator) {
		db, minimal := o.apps[0], fakeDriver+"\n"+`args = ["-c", "wal_level=minimal"]`
		said := o.cube(o.rewritten(db, continuousBlock, "backup {}", fakeDriver, minimal))
		if want := "without that argument, with -accept-loss db-data_db"; !strings.Contains(said.err, want) {
			o.fail("want the advice %q, got: %s", want, said.err)
		}
		o.expect(0, o.rewritten(db, continuousBlock, "backup {}")+" -accept-loss db-data_db")
		o.pause(15)
		o.expect(0, o.rewritten(db, fakeDriver, minimal))
	}, variety{postgres: true}.apply)
}

func TestComposeVolumesAreBackedUpUnlessTheySayNo(t *testing.T) {
	withOperator(t, 1, func(o *operator) {
		db := o.apps[0]
		o.pause(90)
		if o.hasBackups(db.volume) {
			o.fail("false has no effect")
		}
		file := filepath.Join(o.dir, "db", "compose.yaml")
		text := strings.Replace(db.renderCompose(db.taskFile), "/data: false,", "", 1)
		o.Servers[0].check(os.WriteFile(file, []byte(text), 0o600))
		o.expect(0, "run "+file)
		o.pause(90)
		if !o.hasBackups(db.volume) {
			o.fail("the volume has no backups")
		}
	}, variety{compose: true}.apply)
}

func TestPostgresGetsContinuousBackupsUnasked(t *testing.T) {
	withOperator(t, 1, func(o *operator) {
		db := o.apps[0]
		withBlock := func(block string) string {
			return o.rewritten(db, continuousBlock, block, "backup {\n}", block, fakeDriver, fakeDatabase)
		}
		o.consents = true
		o.must(withBlock("backup {}"))
		o.pause(60)
		o.cube(withBlock("") + " -detach") // This lets no time pass, so the leader hasn't asked the database yet.
		o.expect(0, "volume backup now db-data_db")
		o.expect(0, "volume list", "continuous")

		o.consents = false
		o.refuses(withBlock("backup {}"), "no longer be continuous")
		o.pause(600)
		if status := o.cube("cluster status").out; !strings.Contains(status, "loses up to 10s") ||
			strings.Contains(status, "Not rehearsed") {
			t.Errorf("the forecast is:\n%s", status)
		}

		o.consents = true
		before := o.dataOf(db)
		o.lose(o.named(before.machine))
		o.must("node recover " + before.machine)
		if !continues(o.dataOf(db).rows, before.rows[:len(before.rows)-2]) {
			o.fail("db has %q, after %q", o.dataOf(db).rows, before.rows)
		}
	}, variety{postgres: true}.apply)
}

func TestFirstStoreStartsTheBackupsAndSavesTheKey(t *testing.T) {
	withOperator(t, 1, func(o *operator) {
		o.consents = true
		settings := filepath.Join(o.dir, "settings.hcl")
		apply := func(text string) screen {
			o.Servers[0].check(os.WriteFile(settings, []byte(text), 0o600))
			return o.expect(0, "settings apply "+settings)
		}
		o.must("stop db")
		apply("scheduling {}")
		file := unaskedTask("a", "") + unaskedTask("b", "") + writingTask("c", "", "")
		first := o.expect(0, o.runText(file), "Volumes a, b get no backups, because the cluster has no store")
		again := o.expect(0, o.runText(strings.ReplaceAll(file, "APP", `EDIT = "1", APP`)))
		if strings.Count(first.err, "no store") != 1 || strings.Contains(again.err, "no store") {
			t.Errorf("the runs say:\n%s\nand:\n%s", first.err, again.err)
		}

		_, path, _ := strings.Cut(apply(`backup { to = "`+o.t.TempDir()+`" }`).out, "Saved the recovery key in ")
		path, _, _ = strings.Cut(path, ". Nobody")
		saved, err := os.ReadFile(path)
		info, _ := os.Stat(path)
		if err != nil || string(saved) != o.cube("operator recovery-key").out || info.Mode().Perm() != 0o600 {
			t.Fatalf("%s doesn't have the key for its owner alone: %v", path, err)
		}
		o.pause(30)
		var times []time.Time
		for _, volume := range []string{"a_a", "b_b"} {
			list, err := o.Up().ListVolumeBackups(o.t.Context(), volume, api.VolumeBackupSelector{})
			if err != nil || len(list.Backups) != 1 {
				t.Fatalf("volume %s has the backups %+v: %v", volume, list, err)
			}
			times = append(times, list.Backups[0].Time)
		}
		if times[0].Sub(times[1]).Abs() < time.Second {
			t.Errorf("the first backups began together, at %v", times)
		}
	})
}
