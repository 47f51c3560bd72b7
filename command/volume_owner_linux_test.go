package command

import (
	"os"
	"path/filepath"
	"testing"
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
		u.types(0, "task", "stop", "-purge", "-yes", "shop")
		time.Sleep(time.Minute)
		u.types(0, "run", file)
		u.neverShows("will create")
		u.volumesAre("data_blog", "data_shop", "data_shop_staging")
		u.types(0, "volume", "status", "data")
		u.shows("data_blog", "shop[0]")
	})
}

func TestVolumesOfSeveralInstances(t *testing.T) {
	withCluster(t, 3, func(u user) {
		u.runs(0, fakeTask("etcd", "count = 3", dataVolume))
		u.runs(0, "job \"web\" {\n"+
			fakeTask("app", "count = 3\nscheduler = \"spread\"",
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
		time.Sleep(2 * time.Minute)
		u.runs(0, fakeTask("db", dataVolume), "-detach")
		u.comesToShow("cube volume release", "status", "db")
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
