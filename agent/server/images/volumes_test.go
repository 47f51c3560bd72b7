package images

import (
	"strings"
	"testing"

	"cube/api"
)

func TestAddedVolumesKeepClearOfDeclaredOnes(t *testing.T) {
	add := func(declared api.VolumeRequest) (*api.Task, error) {
		task := api.DefaultTask("db")
		task.Image = "db:17"
		task.ImageVolumes = []string{"/pg/data"}
		task.Volumes = []api.VolumeRequest{declared}
		j := &api.Job{Name: "shop", Type: api.JobService, Priority: api.DefaultPriority, Tasks: []*api.Task{task}}
		j.Canonicalize()
		_, err := addFromImages(j, &api.Job{}, nil, ForSubmit)
		return j.Tasks[0], err
	}
	task, err := add(api.VolumeRequest{Name: "a", Source: "db-pg-data_shop", Destination: "/other"})
	if err != nil || task.Volumes[1].Source != "db-pg-data-2" {
		t.Errorf("beside a volume with its name: %v, %+v", err, task.Volumes)
	}
	_, err = add(api.VolumeRequest{Name: "data", Destination: "/pg", Backup: &api.VolumeBackupPolicy{}})
	if err == nil || !strings.Contains(err.Error(), "at /pg/data instead of /pg") {
		t.Errorf("inside a volume with backups: %v", err)
	}
}

func TestRunningSidecarMayLackItsVolumeUntilTheImageChanges(t *testing.T) {
	jobWith := func(image string) *api.Job {
		task := api.DefaultTask("db")
		task.Image = image
		task.ImageVolumes = []string{"/data"}
		task.Volumes = []api.VolumeRequest{{Name: "data", Source: "data", Destination: "/data"}}
		task.Parts = []api.TaskPart{api.DefaultPart(api.KindSidecar, "tool")}
		return &api.Job{Name: "db", Tasks: []*api.Task{task}}
	}
	for image, accepted := range map[string]bool{"db:1": true, "db:2": false} {
		if err := checkPartsMount(jobWith(image), jobWith("db:1")); (err == nil) != accepted {
			t.Errorf("%s: got %v", image, err)
		}
	}
}
