package cubetest

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

// TestVolumeMoveWithFaults crashes an agent at several points of a move. In the end, exactly one node must have the
// volume, with all its data, and the instance must run there.
func TestVolumeMoveWithFaults(t *testing.T) {
	tier.Slow(t)
	for _, victim := range []string{"leader", "source", "target"} {
		for _, stage := range []api.VolumeMoveStage{api.MoveCopying, api.MoveSwitched} {
			t.Run(victim+" "+string(stage), func(t *testing.T) {
				memnet.Bubble(t, func(t *testing.T) { moveWithFault(t, victim, stage) })
			})
		}
	}
}

func moveWithFault(t *testing.T, victim string, stage api.VolumeMoveStage) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c, ctx := New(t, 3, 3), context.Background()
	c.NodesReady(3, 30*time.Second)
	from, to, leader := c.Clients[0], c.Clients[1], c.Leader()
	v, err := leader.API().CreateVolume(ctx, api.VolumeOrder{Name: "data", Node: from.Name}, api.WriteMeta{})
	check(err)
	rows := bytes.Repeat([]byte("row\n"), 1<<18)
	check(os.WriteFile(filepath.Join(v.Path, "rows"), rows, 0o600))
	c.Submit("task \"db\" {\n driver = \"fake\"\n volume \"data\" { destination = \"/v\" }\n}")
	c.Runs("db", 1, time.Minute)

	move, err := leader.API().MoveVolume(ctx, "data", api.VolumeMoveRequest{To: to.Name}, api.WriteMeta{})
	check(err)
	for index, reads := uint64(0), 0; move.Stage != stage; reads++ {
		all, meta, err := leader.API().ListVolumeMoves(ctx, api.Query{Index: index, Wait: time.Minute})
		check(err)
		move, index = all[0], meta.Index
		if move.Ended() || reads > 20 {
			t.Fatalf("the move did not reach stage %s: %+v", stage, move)
		}
	}
	crashed := map[string]*Agent{"leader": leader, "source": from, "target": to}[victim]
	crashed.Crash()
	time.Sleep(3 * time.Minute) // virtual time
	crashed.Return()

	home := to
	if victim != "leader" && stage == api.MoveCopying {
		home = from
	}
	c.Eventually("one node has the volume", 5*time.Minute, func(ctx context.Context) error {
		all, _, err := c.Up().ListVolumes(ctx, api.Query{})
		all = slices.DeleteFunc(all, (*api.VolumeView).Deleted) // If the target was down, the original is in the trash.
		if err != nil || len(all) != 1 || all[0].Move != nil || len(all[0].Claims) != 1 {
			return fmt.Errorf("%d volumes, %v", len(all), err)
		}
		v = all[0]
		return nil
	})
	if got, err := os.ReadFile(filepath.Join(v.Path, "rows")); v.NodeName != home.Name || !bytes.Equal(got, rows) {
		t.Errorf("got %d bytes on %s (%v), want %d on %s", len(got), v.NodeName, err, len(rows), home.Name)
	}
}

func TestMaintenanceOfAPinnedDatabase(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		o := &operator{Cluster: New(t, 1, 2)}
		o.NodesReady(2, time.Minute)
		from, to := o.Clients[0].Name, o.Clients[1].Name
		expect := func(line string, code int, want string) {
			t.Helper()
			if s := o.cube(line); s.code != code || !strings.Contains(s.out+s.err, want) {
				t.Fatalf("cube %s: got %+v, want exit code %d and %q", line, s, code, want)
			}
		}
		volume := `volume "data" { destination = "/data" }`
		o.Submit(fakeTask("db", volume, "constraint {", `attribute = "node.name"`, `value = "`+from+`"`, "}"))
		o.Runs("db", 1, time.Minute)
		expect("volume move -to "+to+" data_db", 1, "could not run on node")
		o.Submit(fakeTask("db", volume))
		expect("volume move -to "+to+" data_db", 0, "Moved volume")
		o.Runs("db", 1, time.Minute)
		expect("node drain -reboot "+to, 0, "down during the reboot, because the data is on this node: db[0]")
	})
}
