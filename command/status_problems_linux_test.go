package command

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/cubetest"
	"cube/internal/test/memnet"
)

func TestStatusDuringAPartition(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.NewBoth(t, 3, 0)
		c.NodesReady(3, time.Minute)
		c.Net.Partition([]string{c.Servers[0].IP, c.Servers[1].IP}, []string{c.Servers[2].IP})
		time.Sleep(3 * time.Minute)
		majority := user{newTerminal(t, c.Servers[0].API()), c}
		for range 5 { // At least one of them has to open the connection to the lost server.
			start := time.Now()
			majority.types(0, "status")
			majority.shows("b3: Node is down")
			if took := time.Since(start); took > 2*time.Second {
				t.Errorf("the status took %s", took)
			}
		}
		minority := user{newTerminal(t, c.Servers[2].API()), c}
		minority.types(0, "status")
		minority.shows("Problems")
		minority.neverShows("are unknown")
	})
}

type hangingStatus struct{ api.Cluster }

func (hangingStatus) ClusterStatus(ctx context.Context, _ api.Query) (*api.ClusterStatus, api.ReadMeta, error) {
	<-ctx.Done()
	return nil, api.ReadMeta{}, ctx.Err()
}

func TestStatusAdmitsUnknownProblems(t *testing.T) {
	withCluster(t, 1, func(u user) {
		p := newTerminal(u.t, hangingStatus{u.c.Up()})
		p.cube(0, "status")
		p.shows("The cluster's problems are unknown", "no answer within 10s")
	})
}

func TestStatusOfADatabaseThatCannotMove(t *testing.T) {
	withCluster(t, 1, func(u user) {
		u.runs(0, fakeTask("db", dataVolume))
		for _, args := range []string{"volume list", "volume status data", "node status n1"} {
			u.types(0, strings.Fields(args)...)
			u.shows("single-writer")
		}
		u.types(0, "node", "drain", "-deadline", "1m", "n1")
		u.shows("Stopped and not moved, because the data is on this node: db[0]")
		u.neverShows("1 of 1 instances moved")
		u.types(0, "volume", "list")
		u.neverShows("multi-writer")
		u.types(0, "status")
		u.shows("A drain has stopped db[0]")
		u.follows("To start it there again, run")
		u.c.Runs("db", 1, time.Minute)
		u.hasNoProblems()

		u.c.Clients[0].Crash()
		u.comesToShow("data_db: Data of job db is unreachable", "status")
		u.shows("The volume has no good backup")
	})
}

func TestStatusShowsAVolumeProblemOnce(t *testing.T) {
	withCluster(t, 1, func(u user) {
		u.runs(0, fakeTask("db", dataVolume))
		rows := filepath.Join(u.volumesAre("data_db")[0].Path, "rows")
		if err := os.WriteFile(rows, []byte("order"), 0o600); err != nil {
			u.t.Fatal(err)
		}
		u.waits(time.Minute)
		u.types(0, "task", "stop", "db")
		if err := os.RemoveAll(filepath.Dir(rows)); err != nil {
			u.t.Fatal(err)
		}
		if err := os.Mkdir(filepath.Dir(rows), 0o700); err != nil {
			u.t.Fatal(err)
		}
		u.runs(0, fakeTask("db", dataVolume), "-detach")
		const problem = "data_db: Volume was emptied"
		u.comesToShow(problem, "status")
		if strings.Count(u.stdout.String(), problem) != 1 {
			u.t.Errorf("the problem is repeated:\n%s", &u.stdout)
		}
		u.types(0, "task", "stop", "-purge", "db")
		u.types(0, "status")
		u.shows(problem)
	})
}

func TestNodeStatusDisconnected(t *testing.T) {
	withCluster(t, 1, func(u user) {
		u.c.Clients[0].Crash()
		u.comesToShow("n1: Node is disconnected", "node", "status")
	})
}

func (hangingStatus) Problems(ctx context.Context, _ api.ProblemFilter,
	_ api.Query) (*api.ProblemList, api.ReadMeta, error) {
	<-ctx.Done()
	return nil, api.ReadMeta{}, ctx.Err()
}

func TestNodeStatusAdmitsUnknownProblems(t *testing.T) {
	withCluster(t, 1, func(u user) {
		p := newTerminal(u.t, hangingStatus{u.c.Up()})
		p.cube(0, "node", "status")
		p.shows("n1")
		p.complains("failed to read the problems")
	})
}
