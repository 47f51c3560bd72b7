package command

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"cube/api"
	"cube/command/cli"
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
	synctest.Sleep(d)
}

func TestEachJobGetsItsOwnVolume(t *testing.T) {
	withCluster(t, 1, func(u user) {
		file := filepath.Join(u.t.TempDir(), "shop.hcl")
		if err := os.WriteFile(file, []byte(fakeTask("shop", dataVolume)), 0o600); err != nil {
			u.t.Fatal(err)
		}
		u.types(cli.ExitChanges, "task", "plan", file)
		u.shows("Cube will create an empty volume data_shop for shop")
		u.volumesAre()
		u.types(0, "run", file)
		u.shows("Cube will create an empty volume data_shop for shop")
		u.runs(0, fakeTask("blog", dataVolume))
		u.types(0, "run", "-namespace", "staging", file)
		u.types(cli.ExitUnchanged, "task", "plan", file)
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
		all := u.volumesAre("data_etcd", "data_etcd.1", "data_etcd.2", "data_web")
		if nodes := (map[string]bool{all[0].NodeID: true, all[1].NodeID: true, all[2].NodeID: true}); len(nodes) != 3 {
			u.t.Errorf("each replica must have a node of its own, got %v", nodes)
		}
		if v := all[3]; len(v.Claims) != 4 {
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

func TestSingleWritersShareTheOnlyNode(t *testing.T) {
	withCluster(t, 1, func(u user) {
		u.runs(1, fakeTask("web", "count = 3", dataVolume))
		u.complains("-accept-loss data_web")
		u.runs(0, fakeTask("web", "count = 3", dataVolume), "-accept-loss", "data_web")
		for i, v := range u.volumesAre("data_web", "data_web.1", "data_web.2") {
			if len(v.Claims) != 1 || v.Claims[0].Name != fmt.Sprintf("web[%d]", i) {
				u.t.Errorf("volume %s is used by %+v", v.Name, v.Claims)
			}
		}
		u.types(1, "task", "scale", "web", "2")
		u.complains("-accept-loss data_web.2")
		u.types(0, "task", "stop", "web")
		u.types(0, "volume", "handover", "data_web", "site")
		u.runs(0, fakeTask("site", "count = 3", dataVolume))
		u.volumesAre("data_web", "data_web.1", "data_web.2")
	})
}

// saves writes a file, and returns its path.
func (u user) saves(dir, name, text string) string {
	u.t.Helper()
	file := filepath.Join(dir, name)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		u.t.Fatal(err)
	}
	return file
}

func TestStoppedJobBlocksNoOther(t *testing.T) {
	withCluster(t, 1, func(u user) {
		dir := u.t.TempDir()
		u.types(0, "run", u.saves(dir, "wiki.hcl", fakeTask("wiki", dataVolume)))
		u.saves(u.volumesAre("data_wiki")[0].Path, "rows", "1")
		u.types(0, "task", "stop", "wiki")
		u.types(1, "volume", "release", "data_wiki")
		u.complains("is not lost")
		u.types(0, "run", u.saves(dir, "shop.hcl", fakeTask("shop", dataVolume)))
		u.complains("cube volume handover data_wiki shop")
		u.volumesAre("data_shop", "data_wiki")

		u.types(1, "volume", "handover", "data_wiki", "shop")
		u.follows("first run") // stop
		u.types(1, "volume", "handover", "data_wiki", "shop")
		u.follows("first run") // delete
		u.types(1, "volume", "handover", "data_wiki", "staging:shop")
		u.complains("can't leave namespace")
		u.types(0, "volume", "handover", "data_wiki", "shop")
		u.types(0, "run", filepath.Join(dir, "shop.hcl"))
		u.volumesAre("data_wiki")
	})
}

func TestRenamedJobNeedsHandoverOrConsent(t *testing.T) {
	for _, want := range [][]string{{"data_old"}, {"data_new", "data_old"}} {
		withCluster(t, 2, func(u user) {
			dir := u.t.TempDir()
			u.types(0, "run", u.saves(dir, "db.hcl", fakeTask("old", dataVolume)))
			u.saves(u.volumesAre("data_old")[0].Path, "rows", "1")
			file := u.saves(dir, "db.hcl", fakeTask("new", dataVolume))
			u.types(1, "run", file)
			u.complains("-accept-loss data_old")
			u.types(0, "task", "stop", "-purge", "old")
			u.types(1, "run", file)
			if len(want) == 1 {
				u.follows("To keep the data, run")
				u.types(0, "run", file)
			} else {
				u.types(0, "run", "-accept-loss", "data_old", file)
			}
			if v := u.volumesAre(want...)[0]; v.Label.Owner != "new" || len(v.Claims) != 1 {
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
		u.runs(cli.ExitNotPlaced, shop)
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

func TestJobDoesNotReturnToVolumeThatItHandedOver(t *testing.T) {
	withCluster(t, 1, func(u user) {
		u.runs(0, fakeTask("old", multiWriter("data")))
		u.types(0, "task", "stop", "old")
		u.types(0, "volume", "handover", "data_old", "new")
		u.runs(0, fakeTask("new", multiWriter("data")))
		u.types(1, "task", "revert", "old", "1")
		u.complains(`now belongs to job "new"`)
		u.types(0, "task", "stop", "new")
		u.runs(1, fakeTask("old", multiWriter("data")))
		u.follows("To take the volume back, run")
		u.runs(0, fakeTask("old", multiWriter("data")))
		u.volumesAre("data_old")
	})
}
