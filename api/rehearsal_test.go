package api

import (
	"reflect"
	"testing"
)

func TestRehearsalIsCutOff(t *testing.T) {
	task := DefaultTask("db")
	task.Metadata = true
	task.Volumes = []VolumeRequest{{Name: "data", Source: "data_db", Backup: &VolumeBackupPolicy{}}}
	task.Routes = []Route{{}}
	task.Networks = []JobNetwork{{}}
	task.Config = map[string]any{"shm_size": "1GiB", "network_mode": ModeHost, "privileged": true,
		"host_paths": []any{"/srv:/srv"}, "ipc_mode": "task:web", "labels": map[string]any{"traefik.enable": "true"}}
	j := (&Job{Name: "db", Together: true, Tasks: []*Task{task}}).RehearsalJob(task, &RehearsalOrder{})
	got := j.Tasks[0]
	if got.ReachesHost() || j.Together || len(got.Volumes)+len(got.Routes)+len(got.Networks) > 0 ||
		!reflect.DeepEqual(got.Config, map[string]any{"shm_size": "1GiB", "network_mode": ModeNone}) {
		t.Errorf("got %+v", got)
	}
	if task.Config["network_mode"] != ModeHost {
		t.Error("the task itself was changed")
	}
}
