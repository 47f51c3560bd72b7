package cubetest

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/protocol/identity"
	"cube/internal/test/tier"
)

// expect runs a line, and checks its exit code and that it prints all parts.
func (o *operator) expect(code int, line string, parts ...string) screen {
	o.t.Helper()
	s := o.insist(line)
	if s.code != code {
		o.t.Fatalf("cube %s: exit code %d, want %d:\n%s%s", line, s.code, code, s.out, s.err)
	}
	for _, part := range parts {
		if !strings.Contains(s.out+s.err, part) {
			o.t.Fatalf("cube %s doesn't say %q:\n%s%s", line, part, s.out, s.err)
		}
	}
	return s
}

// runOn starts a job while only one machine is eligible, and waits until its volumes have been backed up.
func (o *operator) runOn(m *Agent, namespace, source string) {
	o.t.Helper()
	file := filepath.Join(o.dir, "other.hcl")
	m.check(os.WriteFile(file, []byte(source), 0o600))
	for _, other := range o.Clients {
		o.eligible(other, other == m)
	}
	o.expect(0, "run -namespace "+namespace+" "+file)
	for _, other := range o.Clients {
		o.eligible(other, true)
	}
	o.pause(90)
}

const noBackup = "backup = false"

// writingTask returns a task whose program writes to a volume of the task's name. That has no backups if inVolume is
// empty.
func writingTask(name, inVolume, rest string) string {
	return fmt.Sprintf(`task %[1]q {
		driver = "fake"
		env    = { APP = %[1]q, PATHS = "/data" }
		volume %[1]q {
			destination = "/data"
			%[2]s
		}
		%[3]s
	}
	`, name, cmp.Or(inVolume, noBackup), rest)
}

const backedUp = `backup { every = "1m" }`

func (o *operator) machineOf(name string) *Agent { return o.named(o.dataOf(&app{name: name}).machine) }

// awaitDataOn waits until an app has written on the given machine.
func (o *operator) awaitDataOn(a *app, m *Agent) {
	o.t.Helper()
	o.Eventually("a write on "+m.Name, time.Minute, func(context.Context) error {
		if at := o.dataOf(a).place; at.machine != m.Name {
			return fmt.Errorf("the latest went to %s", at)
		}
		return nil
	})
}

func (o *operator) lose(m *Agent) {
	o.strike(m, poweredOff)
	o.pause(60)
}

// withBackups is like replay, once the apps have backups.
func withBackups(t *testing.T, servers int, story func(o *operator, db *app)) {
	withOperator(t, 1, func(o *operator) {
		o.consents = true
		for _, a := range o.apps {
			o.must(o.edit(a, func(f *taskFile) { f.backup = true }))
		}
		o.pause(90)
		story(o, o.apps[0])
	}, func(o *operator) { o.minServers = servers })
}

func TestRecoverNode(t *testing.T) {
	withBackups(t, 1, func(o *operator, db *app) {
		m := o.machineOf("db")
		unfit := machineAfter(m.Name)
		m.check(os.WriteFile(filepath.Join(o.dir, "app.conf"), []byte("debug"), 0o600))
		o.runOn(m, "shop", "job \"site\" {\ntogether = true\n"+writingTask("a", backedUp, "")+
			writingTask("b", backedUp, fmt.Sprintf(`
				volume "conf" {
					destination = "/app.conf"
					seed        = "./app.conf"
					backup      = false
				}
				volume "unused" { destination = "/unused" }
				constraint {
					attribute = "node.name"
					operator  = "!="
					value     = %q
				}`, unfit))+"}")
		o.expect(1, "node recover "+m.Name, "isn't lost")
		o.expect(1, "node recover nobody", "no node matches")
		first := o.dataOf(db).rows[0]
		o.lose(m)
		if status := o.cube("status").out; !strings.Contains(status, "cube node recover") {
			o.t.Errorf("the status doesn't name the command:\n%s", status)
		}
		o.consents = false
		o.expect(1, "node recover "+m.Name, "restore to "+machineAfter(unfit), "start from ./app.conf", "start empty",
			"-machine-is-off "+m.Name, "-accept-loss a_site_shop", "-accept-loss conf_site_shop")
		o.consents = true
		o.expect(0, "node recover "+m.Name, "Removed node "+m.Name)
		o.consents = false
		o.expect(0, "node recover "+m.Name, m.Name+" has been removed")
		o.Runs("shop:site", 2, time.Minute)
		o.Runs("db", 1, time.Minute)
		if o.dataOf(db).rows[0] != first {
			o.t.Error("db has started over")
		}
	})
}

// recoverAtOnce repeats a refused recovery with the flags that it has asked for, which must be enough.
func (o *operator) recoverAtOnce(m *Agent, plan ...string) {
	o.t.Helper()
	o.consents = false
	line := "node recover " + m.Name
	_, flags, _ := strings.Cut(o.expect(1, line, plan...).err, "To go ahead, add ")
	o.expect(0, line+" "+strings.TrimSpace(flags), "Removed node "+m.Name)
}

func TestRecoveryAsksOnceForEverything(t *testing.T) {
	tier.Slow(t)
	withBackups(t, 1, func(o *operator, _ *app) {
		m := o.machineOf("db")
		o.runOn(m, "default", "job \"site\" {\ntogether = true\n"+writingTask("a", backedUp, "")+
			writingTask("plain", "", "")+"}\n"+writingTask("deleted", "", ""))
		o.must("volume create -node " + m.Name + " unused")
		m.check(os.WriteFile(filepath.Join(m.DataDir(), "client/volumes/unused/file"), nil, 0o600))
		o.must("stop deleted")
		o.must("volume delete deleted_deleted")
		o.lose(m)
		o.pause(120)
		plan, err := o.Up().PlanNodeRecovery(o.t.Context(), m.Name)
		m.check(err)
		if plan.Steps[0].Lost < 3*time.Minute {
			o.t.Errorf("the loss ends when the node went down: %+v", plan.Steps[0])
		}
		o.recoverAtOnce(m, "ALL its data", "no instance waits for", "in the trash")
		o.Runs("db", 1, time.Minute)
		o.Runs("site", 2, time.Minute)
	})
}

func TestRecoveryOnRebuiltServersAsksOnce(t *testing.T) {
	withBackups(t, 1, func(o *operator, _ *app) {
		m := o.machineOf("db")
		other := o.named(machineAfter(m.Name))
		o.saveCluster()
		o.strike(m, poweredOff)
		o.strike(other, poweredOff)
		o.rebuildServers()
		o.recoverAtOnce(m)
	})
}

// The restored cluster doesn't know that db has started again with an empty volume on a second machine.
func TestRecoveryWhenTheNewerCopyIsLostToo(t *testing.T) {
	replay(t, func(o *operator, db *app) {
		o.must(o.edit(db, func(f *taskFile) { f.backup = false }))
		o.pause(30)
		m := o.machineOf("db")
		o.saveCluster()
		o.lose(m)
		o.expect(0, "node recover "+m.Name)
		o.pause(30)
		o.observe()
		second := o.machineOf("db")
		o.rebuildServers()
		o.pause(30)
		next := fmt.Sprintf("node recover %.8s", second.nodeID())
		o.lose(second)
		o.expect(2, "node recover "+m.Name, "may be newer than any backup", "first run 'cube "+next+"'")
		o.expect(0, next)
		o.expect(0, "node recover "+m.Name)
		o.Runs("db", 1, time.Minute)
	})
}

// The failed restore never ends, because the lost machine would have to delete what it got.
func TestRecoveryAfterARestoreToTheLostMachine(t *testing.T) {
	withBackups(t, 1, func(o *operator, _ *app) {
		m := o.machineOf("db")
		o.strike(m, poweredOff)
		o.expect(2, "volume restore -to "+m.Name+" db-data_db latest", "node "+m.Name+" is down")
		o.pause(60)
		o.expect(0, "node recover "+m.Name, "Restored volume db-data_db")
		o.Runs("db", 1, time.Minute)
	})
}

func TestPassingOverTheBackupOfAWipedVolumeNeedsConsent(t *testing.T) {
	withBackups(t, 1, func(o *operator, db *app) {
		first := o.machineOf("db")
		o.lose(first)
		o.expect(0, "node recover "+first.Name)
		// The kernel dates files by the real clock.
		disk := filepath.Join(o.disks(), first.Name)
		first.check(filepath.WalkDir(disk, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.Contains(path, "volumes/db-data_db") {
				return err
			}
			return os.Chtimes(path, time.Now(), time.Now())
		}))
		o.repair(first)
		o.pause(90)
		o.must("volume backup now db-data_db")
		o.wipeVolume(db)
		o.pause(60)
		const passedOver = "without the writes in its backup"
		o.refuses("volume restore db-data_db "+o.backupsOf("db-data_db")[2], passedOver)
		o.refuses("volume recover db-data_db", passedOver)
		o.expect(0, "volume recover -accept-loss db-data_db db-data_db")
		// The command can end before the first write. The model would spend the next consent on that.
		o.awaitDataOn(db, first)
		o.expect(0, "volume restore db-data_db latest")
	})
}

func TestUnusedCopyIsOnlyComparedWithABackupThatExists(t *testing.T) {
	for _, backup := range []bool{false, true} {
		replay(t, func(o *operator, db *app) {
			o.must(o.edit(db, func(f *taskFile) { f.backup = backup }))
			o.pause(90)
			m := o.machineOf("db")
			o.saveCluster()
			o.lose(m)
			o.expect(0, "volume release -node "+m.Name+" db-data_db")
			o.pause(30)
			o.rebuildServers()
			o.pause(30)
			out := o.cube("status db").out
			if !strings.Contains(out, "has a copy that no instance uses") || strings.Contains(out, "backup may be") != backup {
				o.fail("with backup = %t, the status is:\n%s", backup, out)
			}
		})
	}
}

func TestRecoveryGoesOnWhereItStopped(t *testing.T) {
	tier.Slow(t)
	withBackups(t, 3, func(o *operator, _ *app) {
		m := o.machineOf("db")
		o.runOn(m, "default",
			"job \"site\" {\ntogether = true\n"+writingTask("a", backedUp, "")+writingTask("b", backedUp, "")+"}")
		o.lose(m)
		var plan api.NodeRecovery
		m.check(json.Unmarshal([]byte(o.expect(0, "node recover -plan -json "+m.Name).out), &plan))
		other := machineAfter(m.Name) // Begin on the node that the plan didn't choose.
		if other == plan.Steps[len(plan.Steps)-1].ToName {
			other = machineAfter(other)
		}
		o.expect(0, "volume restore -detach -to "+other+" a_site "+o.backupsOf("a_site")[1])
		o.Leader().Crash()
		o.expect(0, "node recover "+m.Name, "Restored volume b_site to "+other, "Removed")
		o.Runs("site", 2, time.Minute)

		late := api.VolumeRestoreRequest{To: other, LostNode: plan.NodeID}
		_, err := o.Up().RestoreVolume(o.t.Context(), "a_site", late,
			api.WriteMeta{Consent: api.Consent{Loss: []string{"a_site"}}})
		if err == nil || !strings.Contains(err.Error(), "no longer lost") {
			o.t.Errorf("a restore from the old plan: %v", err)
		}
	})
}

func TestRecoveryOfOneSlot(t *testing.T) {
	tier.Slow(t)
	withBackups(t, 1, func(o *operator, _ *app) {
		o.must("task scale db 2")
		o.pause(90)
		slots := o.find(func(t dataset) bool { return t.app == "db" })
		m, free := o.named(slots[1].machine), o.named(machineAfter(slots[1].machine))
		if free.Name == slots[0].machine {
			free = o.named(machineAfter(free.Name))
		}
		o.lose(m)
		o.eligible(free, false)
		o.expect(0, "node recover -plan "+m.Name, "restore to "+slots[0].machine)
		o.eligible(free, true)
		o.expect(0, "node remove "+m.Name) // Its instances still wait for their data.
		o.expect(0, "node recover "+m.Name, "db[1]", "Restored volume db-data_db.1 to "+free.Name)
		o.Runs("db", 2, time.Minute)
		for i, now := range o.find(func(t dataset) bool { return t.app == "db" }) {
			if now.rows[0] != slots[i].rows[0] {
				o.t.Errorf("db[%d] has other rows", i)
			}
		}
	})
}

func TestRecoveryCountsRoom(t *testing.T) {
	tier.Slow(t)
	withBackups(t, 1, func(o *operator, _ *app) {
		m := o.machineOf("db")
		memory := func(percent int64) string {
			return fmt.Sprintf("resources { memory = %d }", o.nodes()[0].Resources.Memory*percent/100)
		}
		for _, other := range o.Clients {
			if other != m {
				o.runOn(other, "default", fmt.Sprintf("task %q {\ndriver = \"fake\"\n%s\n}", other.Name, memory(40)))
			}
		}
		o.runOn(m, "default", writingTask("a", backedUp, memory(35))+writingTask("b", backedUp, memory(35)))
		o.lose(m)
		o.expect(0, "node recover "+m.Name)
		o.Runs("a", 1, time.Minute)
		o.Runs("b", 1, time.Minute)
	})
}

func TestRecoveryOfSharedDirectory(t *testing.T) {
	withOperator(t, 1, func(o *operator) {
		o.consents = true
		m := o.machineOf("db")
		o.lose(m)
		o.expect(0, "node recover "+m.Name, "Shared directory db-data keeps its files")
		o.Runs("db", 1, time.Minute)
	}, func(o *operator) { o.hosts, o.shared = []string{"n1", "n2", "n3"}, true })
}

func TestRecoveryOfServerWithoutNode(t *testing.T) {
	tier.Slow(t)
	withBackups(t, 3, func(o *operator, _ *app) {
		leader := o.Leader()
		o.expect(1, "node recover "+leader.Name, "isn't lost")
		leader.Crash()
		o.pause(60)
		o.expect(0, "node recover -machine-is-off "+leader.Name+" "+leader.Name, "Removed server")

		// The CLI only tries another server if the handshake fails.
		leader.Return()
		o.pause(20)
		conn, err := o.Net.Host(o.Clients[0].IP).Dial(o.t.Context(), leader.IP+":5556")
		leader.check(err)
		defer conn.Close()
		anyServer := &tls.Config{InsecureSkipVerify: true, NextProtos: []string{identity.ProtocolHTTP}}
		if tls.Client(conn, anyServer).HandshakeContext(o.t.Context()) == nil {
			t.Error("the removed server still completes handshakes")
		}
	})
}

func TestRecoveryRefusesMachineThatAnswers(t *testing.T) {
	withBackups(t, 1, func(o *operator, _ *app) {
		m := o.machineOf("db")
		o.strike(m, crashed)
		o.pause(60)
		o.expect(1, "node recover -machine-is-off "+m.Name+" "+m.Name, "is still on")
		o.repair(m)
		o.Runs("db", 1, time.Minute)
	})
}

func TestRecoveryNeitherSplitsNorRevivesData(t *testing.T) {
	tier.Slow(t)
	withBackups(t, 1, func(o *operator, _ *app) {
		m := o.machineOf("db")
		o.runOn(m, "default", "job \"site\" {\ntogether = true\n"+writingTask("a", backedUp, "")+
			writingTask("undone", "backup { keep = 1 }", "")+"}")
		var list api.VolumeBackupList
		m.check(json.Unmarshal([]byte(o.expect(0, "volume backup list -json undone").out), &list))
		o.expect(0, "volume backup now undone")
		o.expect(0, "volume restore undone "+list.Backups[0].ID)
		o.expect(0, "volume backup rehearse undone -- echo", "is not recorded")
		o.lose(m)
		var plan api.NodeRecovery
		m.check(json.Unmarshal([]byte(o.expect(0, "node recover -plan -json "+m.Name).out), &plan))
		if !slices.ContainsFunc(plan.Steps, func(s api.RecoveryStep) bool { return s.Backup == list.Backups[0].ID }) {
			o.t.Errorf("the plan doesn't go back to the restored backup %s: %+v", list.Backups[0].ID, plan.Steps)
		}
		o.expect(0, "volume backup expire undone_site "+list.Backups[0].ID)
		o.expect(2, "node recover "+m.Name, "must stay with volume undone_site", "a restore has replaced",
			"Restored volume db-data_db", "stays in the cluster")
		o.expect(0, "volume release -node "+m.Name+" undone_site")
		o.expect(0, "node recover "+m.Name, "Restored volume a_site")
		o.Runs("site", 2, time.Minute)
	})
}

// The lost machine's trash has a copy of the volume that is already elsewhere.
func TestRecoveryFollowsAVolumeThatWasRestoredByHand(t *testing.T) {
	tier.Slow(t)
	withBackups(t, 1, func(o *operator, _ *app) {
		m := o.machineOf("db")
		o.runOn(m, "default", "job \"site\" {\ntogether = true\n"+writingTask("a", backedUp, "")+
			writingTask("b", backedUp, "")+"}")
		o.expect(0, "volume restore a latest")
		o.pause(90)
		var list api.VolumeBackupList
		m.check(json.Unmarshal([]byte(o.expect(0, "volume backup list -json a").out), &list))
		o.lose(m)
		o.expect(0, "volume restore a "+list.Backups[0].ID)
		o.expect(0, "node recover "+m.Name, "in the trash", "Restored volume b_site")
		o.Runs("site", 2, time.Minute)
	})
}

func TestRecoveryNamesTheWriterOfAVolume(t *testing.T) {
	replay(t, func(o *operator, _ *app) {
		m := o.Clients[0]
		o.runOn(m, "default", "job \"site\" {\ntogether = true\n"+writingTask("sql", "", "")+
			fakeTask("archiver", "volume \"sql\" {\ndestination = \"/source\"\nread_only = true\n}")+"}")
		o.lose(m)
		o.shows("node recover "+m.Name, "site/sql[0]")
	})
}

func TestRecoveryPassesOverALostStore(t *testing.T) {
	second := filepath.Join(t.TempDir(), "second")
	withOperator(t, 1, func(o *operator) {
		db := o.apps[0]
		o.consents = true
		o.withBackup(db)
		m, first := o.machineOf("db"), o.dataOf(db).rows[0]
		o.lose(m)
		m.check(os.RemoveAll(second))
		m.check(os.WriteFile(second, nil, 0o600))
		o.expect(0, "node recover "+m.Name, second+" can't be read", "Restored volume db-data_db")
		o.pause(30)
		if o.machineOf("db") == m || o.dataOf(db).rows[0] != first {
			o.fail("db doesn't run with its rows:\n%s", o.cube("status db").out)
		}
	}, func(o *operator) {
		if err := os.Mkdir(second, 0o700); err != nil {
			t.Fatal(err)
		}
		o.moreStores = []api.BackupStore{{To: second, Every: "24h"}}
	})
}
