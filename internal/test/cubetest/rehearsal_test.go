package cubetest

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"cube/agent/server/storage/backup"
	"cube/api"
	"cube/client/driver"
	"cube/internal/test/tier"
)

const rehearsalInfix = "-rehearsal-"

// rehearse ruins the rows in a rehearsal's volumes. The model notices if they are anybody else's.
func (d programDriver) rehearse(c *driver.Config) error {
	found := false
	for _, v := range c.Volumes {
		if len(rowsBelow(v.Path)) == 0 {
			continue
		}
		found = true
		if err := os.WriteFile(filepath.Join(v.Path, rowsFile), []byte("rehearsed\n"), 0o600); err != nil {
			return err
		}
	}
	if !found || len(c.Ports) > 0 {
		d.programs.dataModel.fail("a rehearsal starts without its data, or with ports: %+v", c)
	}
	return nil
}

// answerInRehearsal returns nil unless the query is one of a rehearsal.
func (d programDriver) answerInRehearsal(query string) pgproto3.BackendMessage {
	readsTables := strings.Contains(query, "FROM ONLY")
	switch {
	case readsTables && d.programs.badTables.Load():
		return &pgproto3.ErrorResponse{Severity: "ERROR", Code: "XX001", Message: "could not read block 0"}
	case readsTables, query == "SELECT", strings.HasPrefix(query, "SELECT datname"):
		return &pgproto3.DataRow{Values: [][]byte{[]byte("shop")}}
	}
	return nil
}

func (o *operator) awaitNoRehearsal() {
	o.t.Helper()
	o.Eventually("the rehearsal is cleaned up", 5*time.Minute, func(ctx context.Context) error {
		left, _ := filepath.Glob(filepath.Join(o.disks(), "*", "client", "rehearsals", "*"))
		jobs, _, err := o.Up().ListJobs(ctx, api.Query{})
		for _, j := range jobs {
			if j.OneOff {
				left = append(left, j.Name)
			}
		}
		if len(left) > 0 {
			return fmt.Errorf("left over: %q", left)
		}
		return err
	})
}

func TestRehearsal(t *testing.T) {
	tier.Slow(t)
	withBackups(t, 1, func(o *operator, db *app) {
		const rehearse = "volume backup rehearse "
		o.expect(1, rehearse+"db-data", "has no checks")
		o.expect(1, rehearse+"-backup nothing db-data -- echo", "has no backup")
		o.expect(1, rehearse+"db-data -- typo", "typo not found")
		o.expect(0, rehearse+"-node "+o.dataOf(db).machine+" db-data -- echo 42 rows", "42 rows", "passed in")
		o.expect(0, rehearse+"db-data -- echo "+strings.Repeat("row ", 3000), "only the end of the output")
		o.expect(0, "volume list", " Rehearsal ", "passed")
		o.expect(2, rehearse+"-timeout 5s db-data -- exit 3", "within 5s", "code 3")
		o.expect(0, "volume list", "failed")
		o.expect(2, rehearse+"-timeout 5s db-data -- echo hush ; exit 1", "code 1: hush")
		stored := o.cube("volume list -json").out
		if !strings.Contains(stored, "code 1") || strings.Contains(stored, "hush") {
			o.t.Errorf("want the exit code without the output, got %s", stored)
		}
		o.eligible(o.Clients[0], false)
		o.expect(1, rehearse+"-node n1 db-data -- echo", "no node can run")

		o.runOn(o.Clients[0], "shop", writingTask("checked", backedUp, `
			volume "cache" { destination = "/cache" }
			check "ready" {
				type    = "exec"
				command = ["echo"]
			}`))
		o.expect(0, rehearse+"-json shop:checked", `"Outcome": "passed"`, "cache_checked_shop has no backup")
		_, err := o.ViewerOf("shop").RehearseVolumeBackup(o.t.Context(), "shop:checked", api.RehearsalRequest{}, nil,
			api.WriteMeta{})
		if api.CodeOf(err) != api.CodeForbidden {
			o.t.Errorf("a viewer's rehearsal: %v", err)
		}
		o.awaitNoRehearsal()
		o.observe()
		o.checkBackups(db)
	})
}

// watchedStore fails the test if anything is written to it.
type watchedStore struct {
	backup.Store
	t *testing.T
}

func (s watchedStore) Put(ctx context.Context, name string, _ []byte) error {
	return s.Delete(ctx, name)
}

func (s watchedStore) PutFrom(ctx context.Context, name string, _ io.Reader) error {
	return s.Delete(ctx, name)
}

func (s watchedStore) Delete(_ context.Context, name string) error {
	s.t.Errorf("the drill has changed %s", name)
	return nil
}

// startDrill restores the cluster on a spare machine in another network, and leaves it on hold.
func (o *operator) startDrill() administrator {
	o.saveCluster()
	drill := administrator{operator: &operator{Cluster: newCluster(o.t), programs: o.programs, dir: o.dir,
		setting: o.setting}}
	drill.addMachine("spare", "10.0.0.1")
	spare := drill.Clients[0]
	drill.enableServer(spare, 1)
	spare.cfg.Server.Faults.Restic = resticTwin{}
	spare.cfg.Server.Faults.WrapStore = func(s backup.Store) backup.Store { return watchedStore{s, o.t} }
	drill.Servers = drill.Clients
	drill.Cluster.start()
	drill.Leader()
	drill.types(0, fmt.Sprintf("operator backup restore -hold -recovery-key %s/key %s", o.dir, o.snapshotFile()))
	return drill
}

func TestDrillProvesItsBackupsOnHold(t *testing.T) {
	tier.Slow(t)
	for _, continuous := range []bool{false, true} {
		withOperator(t, 1, func(o *operator) {
			const rehearse = "volume backup rehearse db-data -- echo"
			o.withBackup(o.apps[0])
			o.Leader().Configure(api.Settings{Backups: []api.BackupStore{{To: o.store()}},
				Scheduling: api.SchedulingSettings{Scheduler: api.AlgorithmBinpack}}) // It avoids the empty machine.
			drill := o.startDrill()
			drill.types(0, rehearse, "on spare passed") // Production's nodes still count as ready.
			o.pause(60)
			o.must("volume backup now db-data_db")
			drill.types(0, rehearse, "on spare passed")
			drill.types(0, "volume backup list", "db-data_db")
			drill.types(0, "volume backup verify db-data", "no damage")
			drill.types(0, "status", "on hold")
		}, func(o *operator) { o.postgres = continuous })
	}
}

func TestRehearsalEndsWithWhoeverDies(t *testing.T) {
	tier.Slow(t)
	withBackups(t, 3, func(o *operator, _ *app) {
		m := o.named(machineAfter(o.machineOf("db").Name))
		for _, stage := range []string{"restoring", "running the command"} {
			for _, victim := range []string{"caller", "leader", "agent"} {
				o.tell("the %s dies while %s", victim, stage)
				ctx, cancel := context.WithCancel(o.t.Context())
				request := api.RehearsalRequest{Node: m.Name, Command: []string{"sleep", "1h"}}
				_, err := o.Up().RehearseVolumeBackup(ctx, "db-data", request, func(p api.VolumeBackupProgress) {
					if !strings.HasPrefix(p.Message, stage) {
						return
					}
					synctest.Wait() // The step gets under way.
					switch victim {
					case "caller":
						cancel()
					case "leader":
						o.crashLeader()
					case "agent":
						o.strike(m, crashed)
						o.repair(m)
					}
				}, api.WriteMeta{})
				cancel()
				if err == nil {
					o.t.Errorf("the rehearsal has a result, although the %s died while %s", victim, stage)
				}
				o.awaitNoRehearsal()
			}
		}
		if list := o.cube("volume list").out; strings.Contains(list, " Rehearsal ") {
			o.t.Errorf("an interrupted rehearsal was recorded:\n%s", list)
		}
	})
}
