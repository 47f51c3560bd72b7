package command

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"cube/api"
)

const dataVolume = `volume "data" { destination = "/data" }`

// volumesAre checks that the cluster has exactly the named volumes.
func (u user) volumesAre(want ...string) []*api.VolumeView {
	u.t.Helper()
	all, _, err := u.c.Leader().API().ListVolumes(u.t.Context(), api.Query{})
	if err != nil || len(all) != len(want) {
		u.t.Fatalf("got %d volumes (%v), want %v", len(all), err, want)
	}
	for i, v := range all {
		if v.Name != want[i] || v.Gone {
			u.t.Fatalf("got %+v, want %s", v, want[i])
		}
	}
	return all
}

// waits lets virtual time pass.
func (u user) waits(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func TestEachJobGetsItsOwnVolume(t *testing.T) {
	withCluster(t, 1, func(u user) {
		file := filepath.Join(u.t.TempDir(), "shop.hcl")
		if err := os.WriteFile(file, []byte(fakeTask("shop", dataVolume)), 0o600); err != nil {
			u.t.Fatal(err)
		}
		u.types(exitChanges, "task", "plan", file)
		u.shows("Cube will create an empty volume data_shop for shop")
		u.volumesAre()
		u.types(0, "run", file)
		u.shows("Cube will create an empty volume data_shop for shop")
		u.runs(0, fakeTask("blog", dataVolume))
		u.types(0, "run", "-namespace", "staging", file)
		u.types(exitUnchanged, "task", "plan", file)
		u.types(0, "task", "stop", "-purge", "shop")
		u.waits(time.Minute)
		u.types(0, "run", file)
		u.neverShows("will create")
		u.volumesAre("data_blog", "data_shop", "data_shop_staging")
		u.types(0, "volume", "status", "data")
		u.shows("data_blog", "shop[0]", "= staging:shop")

		u.types(1, "volume", "delete", "data")
		u.complains("Specify one of: data_blog, data_shop\n")
		u.types(0, "task", "stop", "staging:shop")
		u.waits(time.Minute)
		u.types(0, "volume", "delete", "staging:data_shop_staging")
		u.volumesAre("data_blog", "data_shop")
	})
}

func TestVolumesOfSeveralInstances(t *testing.T) {
	withCluster(t, 3, func(u user) {
		u.runs(0, fakeTask("etcd", "count = 3", "volume \"data\" {\ndestination = \"/data\"\nreplicated = true\n}"))
		u.runs(0, "job \"web\" {\nscheduler = \"spread\"\n"+
			fakeTask("app", "count = 3",
				"volume \"data\" {\ndestination = \"/data\"\naccess = \"multi-writer\"\n}")+
			fakeTask("files", "volume \"data\" {\ndestination = \"/data\"\nread_only = true\n}")+"}")
		if v := u.volumesAre("data_etcd", "data_etcd", "data_etcd", "data_web")[3]; len(v.Claims) != 4 {
			u.t.Errorf("all instances of web must use one volume, got %+v", v.Claims)
		}
	})
}

func TestLostVolumeIsNotCreatedAgain(t *testing.T) {
	withCluster(t, 2, func(u user) {
		u.runs(0, fakeTask("db", dataVolume))
		path := u.volumesAre("data_db")[0].Path
		u.types(0, "task", "stop", "db")
		if err := os.Remove(path); err != nil {
			u.t.Fatal(err)
		}
		u.waits(2 * time.Minute)
		u.runs(0, fakeTask("db", dataVolume), "-detach")
		u.comesToShow("cube volume release", "status", "db")
		u.types(0, "volume", "release", "-accept-loss", "data_db", "data")
		u.c.Runs("db", 1, time.Minute)
	})
}

func TestRestartDoesNotReplaceWipedVolume(t *testing.T) {
	for _, restarts := range []int{0, 1} { // After an update, the allocation is younger than the volume.
		withCluster(t, 1, func(u user) {
			u.runs(0, fakeTask("db", dataVolume))
			for range restarts {
				u.types(0, "task", "restart", "db")
			}
			path := u.volumesAre("data_db")[0].Path
			machine := u.c.Clients[0]
			machine.Crash()
			u.crash(anyInstance)
			if err := os.RemoveAll(filepath.Dir(path)); err != nil {
				u.t.Fatal(err)
			}
			machine.Return()
			u.comesToShow("cube volume release", "status", "db")
			u.waits(10 * time.Minute)
			if _, err := os.Stat(path); err == nil {
				u.t.Fatal("the volume was created again")
			}
			u.types(0, "task", "stop", "db")
			u.waits(time.Minute)
			u.types(0, "volume", "release", "-accept-loss", "data_db", "-node", "n1", "data_db")
			u.runs(0, fakeTask("db", dataVolume))
			u.volumesAre("data_db")
		})
	}
}

func TestSharingVolumeIsExplicit(t *testing.T) {
	volume := func(source, access string) string {
		return fmt.Sprintf("volume \"v\" {\nsource = %q\naccess = %q\ndestination = \"/v\"\n}", source, access)
	}
	for _, shared := range []string{"data", "data_shop"} {
		withCluster(t, 2, func(u user) {
			if shared == "data" {
				u.types(0, "volume", "create", "-node", "n2", "data")
			}
			u.runs(0, fakeTask("shop", volume("data", "multi-writer")))
			u.runs(0, fakeTask("wiki", volume("data", "multi-writer")))
			u.runs(1, fakeTask("backup", volume("data", "multi-reader")))
			u.complains(`To read it, set source = "data_shop"`)
			u.runs(0, fakeTask("backup", volume("data_shop", "multi-reader")))
			u.runs(1, fakeTask("import", volume("data_shop", "single-writer")))
			u.complains(`set access = "multi-writer" in both jobs`)
			u.runs(0, fakeTask("import", volume("data_shop", "multi-writer")))
			if all := u.volumesAre(shared, "data_wiki"); len(all[0].Claims) != 3 || len(all[1].Claims) != 1 {
				u.t.Errorf("only wiki must have a volume of its own, got %+v and %+v", all[0].Claims, all[1].Claims)
			}
		})
	}
}

func TestAdviceOnSingleWritersOnOneNode(t *testing.T) {
	withCluster(t, 1, func(u user) {
		u.runs(1, fakeTask("web", "count = 3", dataVolume))
		u.complains("-accept-loss data_web")
		u.runs(exitNotPlaced, fakeTask("web", "count = 3", dataVolume), "-accept-loss", "data_web")
		u.shows("each instance needs its own volume data_web", `set access = "multi-writer"`)
		u.runs(0, fakeTask("web", "count = 3",
			"volume \"data\" {\ndestination = \"/data\"\naccess = \"multi-writer\"\n}"))
		u.volumesAre("data_web")
	})
}

func TestAdviceOnDataOfStoppedJob(t *testing.T) {
	for words, want := range map[string][]string{
		`To give it to job "new", run`: {"data_old"},
		"To start empty, run":          {"data_new", "data_old"},
	} {
		withCluster(t, 2, func(u user) {
			u.runs(0, fakeTask("old", dataVolume))
			u.types(0, "task", "stop", "old")
			u.runs(1, fakeTask("new", dataVolume))
			u.follows(words)
			u.runs(0, fakeTask("new", dataVolume))
			if v := u.volumesAre(want...)[0]; len(v.Claims) != 1 || v.Claims[0].Job != "new" {
				u.t.Errorf("the new job does not use %+v", v)
			}
		})
	}
}

func TestReaderBeforeOwnerInOneFile(t *testing.T) {
	withCluster(t, 2, func(u user) {
		reader := "volume \"v\" {\nsource = \"data_shop\"\nread_only = true\ndestination = \"/v\"\n}"
		u.runs(0, fakeTask("files", reader)+fakeTask("shop", dataVolume), "-namespace", "staging")
		if v := u.volumesAre("data_shop_staging")[0]; len(v.Claims) != 2 {
			u.t.Errorf("both jobs must use the volume, got %+v", v.Claims)
		}
	})
}

func TestTasksOfOneJobDoNotMeetInVolume(t *testing.T) {
	withCluster(t, 1, func(u user) {
		shop := "job \"shop\" {\n" + fakeTask("db", dataVolume) + fakeTask("redis", dataVolume) + "}"
		u.runs(1, shop)
		u.complains("tasks db and redis both write to volume data")

		// A user may create the name on several nodes, one for each task.
		u.types(0, "volume", "create", "-node", "n1", "data")
		u.runs(exitNotPlaced, shop)
		u.types(0, "task", "scale", "-detach", "shop/db", "0")
		u.waits(time.Minute)
		if v := u.volumesAre("data")[0]; len(v.Claims) > 0 {
			u.t.Errorf("%+v took the directory of db", v.Claims)
		}
	})
}

func multiWriter(source string) string {
	return fmt.Sprintf("volume \"v\" {\nsource = %q\naccess = \"multi-writer\"\ndestination = \"/v\"\n}", source)
}

func TestBorrowedVolumeIsNotTheJobsOwn(t *testing.T) {
	withCluster(t, 1, func(u user) {
		u.runs(0, fakeTask("shop", multiWriter("data")))
		both := "job \"blog\" {\n" + fakeTask("a", multiWriter("data_shop")) + fakeTask("b", multiWriter("data")) + "}"
		u.runs(0, both)
		u.runs(0, both)
		u.runs(0, fakeTask("wiki", multiWriter("data_shop")))
		u.runs(0, fakeTask("wiki", multiWriter("data")))
		if v := u.volumesAre("data_blog", "data_shop", "data_wiki")[1]; len(v.Claims) != 2 {
			u.t.Errorf("only shop and blog/a must use the volume, got %+v", v.Claims)
		}
	})
}

func TestJobDoesNotReturnToAdoptedVolume(t *testing.T) {
	withCluster(t, 1, func(u user) {
		u.runs(0, fakeTask("old", multiWriter("data")))
		u.types(0, "task", "stop", "old")
		u.types(0, "volume", "release", "data_old")
		u.runs(0, fakeTask("new", multiWriter("data")))
		u.types(1, "task", "revert", "old", "1")
		u.complains(`now belongs to job "new"`)
		u.types(0, "task", "stop", "new")
		u.runs(1, fakeTask("old", multiWriter("data")))
		u.follows("stop that job and run")
		u.runs(0, fakeTask("old", multiWriter("data")))
		u.volumesAre("data_old")
	})
}
