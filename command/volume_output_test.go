package command

import (
	"context"
	"slices"
	"testing"
	"time"

	"cube/api"
)

type fixedVolumes struct {
	api.Cluster
	volumes []*api.VolumeView
}

func (c fixedVolumes) ListVolumes(context.Context, api.Query) ([]*api.VolumeView, api.ReadMeta, error) {
	return answer(slices.Clone(c.volumes))
}

func TestVolumeOutput(t *testing.T) {
	usedBy := func(job, instance, access string, v api.NodeVolume) *api.VolumeView {
		view := &api.VolumeView{NodeVolume: v, NodeID: "6e310000", NodeName: "n1", NodeStatus: api.NodeReady,
			Claims: []api.VolumeClaim{
				{Allocation: "c99f515c", Name: instance, Job: job, Access: access, Phase: api.PhaseRunning}}}
		view.Hold.Add(access)
		if !v.IsConfigured() {
			view.Label.Owner = job
		}
		return view
	}
	now := time.Now()
	p := newTerminal(t, fixedVolumes{volumes: []*api.VolumeView{
		usedBy("shop", "shop/pay[0]", api.AccessMultiReader,
			api.NodeVolume{Name: "assets", Path: "/srv/assets", ReadOnly: true}),
		usedBy("web", "web[0]", api.AccessSingleWriter,
			api.NodeVolume{Name: "db-data", Path: "/var/lib/cube/client/volumes/db-data",
				Made: &api.VolumeOrigin{By: "ann@host", At: now.Add(-time.Hour)}}),
	}})
	p.meta.Now = func() time.Time { return now }
	p.cube(0, "volume", "list")
	golden(t, "volume_list", p.stdout.String())
	p.fresh()
	p.cube(0, "volume", "status", "db-data")
	golden(t, "volume_status", p.stdout.String())
	p.cube(0, "volume", "list", "-json")
	p.shows(`"By": "ann@host"`)
	p.cube(0, "volume", "status", "-t", "{{range .}}{{.Name}} {{.Hold}}{{end}}", "assets")
	p.shows("assets 1 reader")
}

func TestCreateAndDeleteVolume(t *testing.T) {
	withCluster(t, 1, func(u user) {
		u.types(0, "volume", "list")
		u.shows("No volumes. Cube creates one when you run a task that has a volume block")
		u.types(0, "volume", "create", "db-data", "-node", "n1")
		u.shows("Created volume db-data on node n1 at /", "/client/volumes/db-data (empty)")
		u.types(0, "volume", "list")
		u.shows("db-data", "any")
		u.types(0, "volume", "delete", "db-data")
		u.shows("Deleted volume db-data on node n1")
	})
}
