package api

import (
	"slices"
	"testing"
)

func TestMarkDatabases(t *testing.T) {
	task := func(name, image, variable string) *Task {
		return &Task{Name: name, Image: image, Env: map[string]string{variable: "x"},
			Volumes: []VolumeRequest{{Source: name, Access: AccessSingleWriter}}}
	}
	official := task("official", "postgres:18", "POSTGRES_PASSWORD_FILE")
	archived := task("archived", "own:1", "TZ")
	archived.Volumes[0].Backup = &VolumeBackupPolicy{Continuous: "postgres"}
	site := task("site", "blog:1", "MYSQL_PASSWORD")
	site.Routes = []Route{{Host: "blog.test"}}
	j := &Job{Tasks: []*Task{official, archived, task("unofficial", "mysql:own", "MYSQL_PASSWORD"),
		task("client", "shop:1", "POSTGRES_PASSWORD"), task("worker", "blog:1", "MYSQL_PASSWORD"),
		task("files", "files:1", "TZ")}}
	facts := FactsOfImage(nil, nil, []string{"PATH=/bin", "PGDATA=/var/lib/postgresql/18/docker"})
	MarkDatabases([]*Job{j, {Tasks: []*Task{site}}}, map[*Task]bool{official: facts.Database})
	if want := []string{"official", "archived", "unofficial"}; !slices.Equal(j.Databases, want) {
		t.Errorf("got the databases %q, want %q", j.Databases, want)
	}
}
