package launch

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"cube/api"
	"cube/client/core/instance"
	"cube/client/driver"
	"cube/client/driver/fake"
	"cube/internal/model"
)

func specWorld(change func(*api.Task)) (*instance.State, *api.Task, *api.Node) {
	a := &instance.State{ID: 7, Assigned: instance.Assigned{Job: "shop", Task: "web", Slot: 3, Version: 2,
		Ports: []api.PortBinding{{Label: "http-main", Host: 20001, To: 80}, {Label: "raw", Host: 20002}}}}
	task := api.DefaultTask("web")
	task.Resources = api.Resources{CPU: 250, Memory: 64, Disk: 10}
	change(task)
	n := &api.Node{ID: "n1", Name: "node-a", Datacenter: "dc1", Address: "10.0.0.1",
		Attributes: map[string]string{"driver.docker.version": "20.10"}, Meta: map[string]string{"rack": "r7"}}
	return a, task, n
}

func TestEnvironment(t *testing.T) {
	a, task, n := specWorld(func(*api.Task) {})
	a.SlotAddress = instance.NewAllocation(&model.Assignment{Address: "10.83.0.7"}).State().SlotAddress
	task.StableAddress = true
	want := map[string]string{
		"CUBE_IP":       "10.83.0.7",
		"CUBE_ALLOC_ID": "id7", "CUBE_ALLOC_NAME": "shop/web[3]", "CUBE_ALLOC_INDEX": "3", "CUBE_JOB_NAME": "shop",
		"CUBE_NAMESPACE": "default",
		"CUBE_TASK_NAME": "web",
		"CUBE_NODE_ID":   "n1", "CUBE_NODE_NAME": "node-a", "CUBE_DATACENTER": "dc1", "CUBE_CPU": "0.25",
		"CUBE_MEMORY":       "64",
		"CUBE_IP_http_main": "10.0.0.1", "CUBE_ADDR_http_main": "10.0.0.1:20001", "CUBE_HOST_PORT_http_main": "20001",
		"CUBE_PORT_http_main": "80",
		"CUBE_IP_raw":         "10.0.0.1", "CUBE_ADDR_raw": "10.0.0.1:20002", "CUBE_HOST_PORT_raw": "20002",
		"CUBE_PORT_raw": "20002",
	}
	if diff := cmp.Diff(want, Environment(a, task, n, "id7")); diff != "" {
		t.Errorf("docker (-want +got):\n%s", diff)
	}
	task.Ports = []api.Port{{Label: "http-main"}, {Label: "raw"}}
	if got := (&api.Job{}).Variables(task); !slices.Equal(got, slices.Sorted(maps.Keys(want))) {
		t.Errorf("a task file can use %v", got)
	}
	task.Driver = "raw_exec" // raw_exec processes listen on the host's port
	want["CUBE_PORT_http_main"] = "20001"
	if diff := cmp.Diff(want, Environment(a, task, n, "id7")); diff != "" {
		t.Errorf("raw_exec (-want +got):\n%s", diff)
	}
}

// A container sees its ephemeral disk at the mount path. A raw_exec process sees it at its path on the node.
func TestEphemeralDisk(t *testing.T) {
	a, task, n := specWorld(func(task *api.Task) {
		task.EphemeralDisks = []api.EphemeralDisk{{Destination: "/scratch"}, {Destination: "/cache"}}
	})
	got, err := Configure(&api.Job{}, a, task, Placement{Node: n, ID: "id7", Dir: "/data/alloc/id7"})
	want := []driver.Volume{
		{Name: "ephemeral_disk", Path: "/data/alloc/id7/data", Destination: "/scratch", Scratch: true, NoCopy: true},
		{Name: "ephemeral_disk", Path: "/data/alloc/id7/data-1", Destination: "/cache", Scratch: true, NoCopy: true},
	}
	if err != nil || !cmp.Equal(got.Volumes, want) || got.Env["CUBE_ALLOC_DIR"] != "/scratch" {
		t.Errorf("docker: %v, %+v in %q, want %+v", err, got.Volumes, got.Env["CUBE_ALLOC_DIR"], want)
	}
	task.Driver, task.EphemeralDisks = "raw_exec", []api.EphemeralDisk{{}}
	task.Args = []string{"-dir", "${CUBE_ALLOC_DIR}"}
	got, err = Configure(&api.Job{}, a, task, Placement{Node: n, ID: "id7", Dir: "/data/alloc/id7"})
	if err != nil || len(got.Volumes) != 0 || got.Env["CUBE_ALLOC_DIR"] != "/data/alloc/id7/data" ||
		got.Args[1] != "/data/alloc/id7/data" {
		t.Errorf("raw_exec: %v, %+v in %q, args %q", err, got.Volumes, got.Env["CUBE_ALLOC_DIR"], got.Args)
	}
}

// Instances of a dispatched job get the job's metadata as environment variables and its payload as a file.
func TestDispatch(t *testing.T) {
	a, task, n := specWorld(func(task *api.Task) {
		task.Args = []string{"${CUBE_META_size}", "${CUBE_META_note}", "${CUBE_PAYLOAD_FILE}"}
		task.DispatchPayload = &api.DispatchPayload{File: "photo.json"}
	})
	j := &api.Job{Meta: map[string]string{"owner": "ada"}, Dispatched: &api.Dispatched{Keys: []string{"note", "size"},
		DispatchRequest: api.DispatchRequest{Meta: map[string]string{"size": "3"}, Payload: []byte("x")}}}
	got, err := Configure(j, a, task, Placement{Node: n, ID: "id7", Dir: "/data/alloc/id7"})
	want := []driver.Volume{{Name: "dispatch", Path: "/data/alloc/id7/dispatch", Destination: "/dispatch",
		ReadOnly: true}}
	if err != nil || !cmp.Equal(got.Volumes, want) || !cmp.Equal(got.Args, []string{"3", "", "/dispatch/photo.json"}) {
		t.Errorf("docker: %v, %+v, args %q", err, got.Volumes, got.Args)
	}
	if _, told := got.Env["CUBE_META_owner"]; told || got.Env["CUBE_META_size"] != "3" ||
		got.Env["CUBE_PAYLOAD_FILE"] != "/dispatch/photo.json" {
		t.Errorf("unexpected environment: %v", got.Env)
	}
	task.Driver = "raw_exec"
	got, err = Configure(j, a, task, Placement{Node: n, ID: "id7", Dir: "/data/alloc/id7"})
	if err != nil || len(got.Volumes) != 0 || got.Env["CUBE_PAYLOAD_FILE"] != "/data/alloc/id7/dispatch/photo.json" {
		t.Errorf("raw_exec: %v, %+v in %q", err, got.Volumes, got.Env["CUBE_PAYLOAD_FILE"])
	}
	_, err = Configure(&api.Job{}, a, task, Placement{Node: n, ID: "id7", Dir: "/data/alloc/id7"})
	if err == nil {
		t.Error("an undefined variable was resolved")
	}
}

// The instance gets the IDs of its devices, and the driver gets the data that it needs to add them to a container.
func TestInstanceDevices(t *testing.T) {
	a, task, n := specWorld(func(task *api.Task) { task.Args = []string{"-on=${CUBE_DEVICE_GPU}"} })
	n.Devices = []api.DeviceGroup{
		{Type: "fuse", IDs: []string{"/dev/fuse"}},
		{Type: "gpu", Model: "A100", IDs: []string{"GPU-1", "GPU-2", "GPU-3"},
			Attributes: map[string]string{"vendor": "nvidia"}},
		{Type: "gpu-share", IDs: []string{"s1"}},
		{Type: "kvm", IDs: []string{"kvm-00", "kvm-01"}, Attributes: map[string]string{"path": "/dev/kvm"}},
	}
	a.Devices = []api.DeviceClaim{{Type: "fuse", ID: "/dev/fuse", Share: 1000},
		{Type: "gpu", ID: "GPU-3", Share: 1000}, {Type: "gpu", ID: "GPU-1", Share: 1000},
		{Type: "kvm", ID: "kvm-01", Share: 125}}
	got, err := Configure(&api.Job{}, a, task, Placement{Node: n, ID: "id7"})
	if err != nil {
		t.Fatal(err)
	}
	want := []driver.Device{
		{DeviceClaim: a.Devices[0], Path: "/dev/fuse"}, {DeviceClaim: a.Devices[1],
			Vendor: "nvidia"}, {DeviceClaim: a.Devices[2], Vendor: "nvidia"},
		{DeviceClaim: a.Devices[3], Path: "/dev/kvm"},
	}
	if diff := cmp.Diff(want, got.Devices); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	for key, value := range map[string]string{"CUBE_DEVICE_FUSE": "/dev/fuse", "CUBE_DEVICE_GPU": "GPU-3,GPU-1",
		"CUBE_DEVICE_GPU_SHARE": "1", "CUBE_DEVICE_KVM": "kvm-01", "CUBE_DEVICE_KVM_SHARE": "0.125"} {
		if got.Env[key] != value {
			t.Errorf("%s=%s, want %s", key, got.Env[key], value)
		}
	}
	if got.Args[0] != "-on=GPU-3,GPU-1" {
		t.Errorf("args %q", got.Args)
	}
	a.Devices = []api.DeviceClaim{{Type: "gpu-share", ID: "s1", Share: 1000}, {Type: "gpu", ID: "GPU-1", Share: 500}}
	if env := Environment(a, task, n, "id7"); env["CUBE_DEVICE_GPU_SHARE"] != "s1" ||
		env["CUBE_DEVICE_GPU_SHARE_SHARE"] != "1" {
		t.Errorf("unexpected IDs for device type gpu-share: %q", env["CUBE_DEVICE_GPU_SHARE"])
	}
	a.Devices[1].ID = "GPU-9"
	if _, err := Configure(&api.Job{}, a, task, Placement{Node: n, ID: "id7"}); err == nil ||
		err.Error() != "node node-a no longer has gpu GPU-9" {
		t.Errorf("a device that is gone: %v", err)
	}
}

func TestInterpolation(t *testing.T) {
	a, task, n := specWorld(func(task *api.Task) {
		task.Image = "app:${meta.rack}"
		task.Command = "/bin/${CUBE_TASK_NAME}"
		task.Args = []string{"-listen=:${CUBE_PORT_http-main}", "${CUBE_PORT_raw}", "${HOME} stays", "plain"}
		task.User, task.WorkDir = "${node.name}", "/srv/${CUBE_ALLOC_INDEX}"
		task.Env = map[string]string{"WHERE": "${node.datacenter}/${attr.driver.docker.version}",
			"CUBE_NODE_ID": "mine"}
		task.Config = map[string]any{
			"labels": map[string]any{"rack": "${meta.rack}"}, "list": []any{"${node.id}", 1,
				true}, "words": []string{"${node.id}"}, "n": 5,
		}
	})
	owner := driver.Owner{ClusterID: "c", NodeID: "n1"}
	got, err := Configure(&api.Job{}, a, task, Placement{Node: n, Owner: owner, ID: "id7", Dir: "/d"})
	if err != nil {
		t.Fatal(err)
	}
	env := Environment(a, task, n, "id7")
	env["WHERE"] = "dc1/20.10" // the task cannot override CUBE_NODE_ID
	want := &driver.Config{
		KillTimeout: api.DefaultKillTimeout,
		Owner:       owner, Key: driver.Key{Allocation: 7}, ID: "id7", Job: "shop", Task: "web", Slot: 3, Version: 2,
		Images: []driver.ImageUse{{Name: "app:r7", Written: "app:${meta.rack}"}},
		Image:  "app:r7", Command: "/bin/web", Args: []string{"-listen=:80", "20002", "${HOME} stays",
			"plain"}, Env: env,
		NodeName: "node-a",
		User:     "node-a", WorkDir: "/srv/3", Network: driver.Network{Caller: "3.web.shop",
			Address: "10.0.0.1", Ports: a.Ports}, Resources: task.Resources, Dir: "/d",
		Options: map[string]any{"labels": map[string]any{"rack": "r7"}, "list": []any{"n1", 1, true},
			"words": []string{"n1"}, "n": 5},
	}
	if diff := cmp.Diff(want, got, cmpopts.EquateComparable(netip.Addr{}, netip.Prefix{})); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if task.Args[1] != "${CUBE_PORT_raw}" || task.Config["words"].([]string)[0] != "${node.id}" {
		t.Error("the shared task was modified")
	}
}

func TestUnknownVariablesAreNamed(t *testing.T) {
	a, task, n := specWorld(func(task *api.Task) {
		task.Args = []string{"${CUBE_PORT_admin}", "${meta.zone}", "${meta.zone}"}
	})
	_, err := Configure(&api.Job{}, a, task, Placement{Node: n, ID: "id7"})
	if want := "unknown variables on node node-a: ${CUBE_PORT_admin}, ${meta.zone}"; err == nil || err.Error() != want {
		t.Errorf("%v, want %q", err, want)
	}
}

func TestConfigureHook(t *testing.T) {
	task := api.DefaultTask("web")
	task.Driver, task.Env = fake.Name, map[string]string{"A": "main"}
	task.Volumes = []api.VolumeRequest{{Name: "data", Source: "data", Destination: "/d",
		Access: api.AccessSingleWriter}, {Name: "logs", Source: "logs", Destination: "/l",
		Access: api.AccessSingleWriter}}
	p := api.DefaultPart(api.KindSidecar, "proxy")
	p.Image, p.Env = "proxy:${CUBE_PORT_http}", map[string]string{"B": "${CUBE_TASK_NAME}"}
	p.Volumes, p.Resources.Memory = []string{"logs"}, 32
	node := &api.Node{ID: "n", Name: "n", Address: "10.0.0.1",
		Volumes: []api.NodeVolume{{Name: "data", Path: "/srv/data"}, {Name: "logs", Path: "/srv/logs"}}}
	a := run(2)
	a.Ports = []api.PortBinding{{Label: "http", Host: 20001, To: 8080}}
	m := instance.State{ID: 7, Assigned: instance.Assigned{
		Job: a.Job, Task: a.Task, Version: a.Version, Driver: a.Driver, Part: "proxy", Of: 2, Kind: api.KindSidecar,
	}}
	m.Status.Restarts = 1
	c, err := ConfigureHook(&api.Job{}, &a, &m, task, &p, Placement{Node: node, ID: "7", Dir: "/dir"})
	if err != nil {
		t.Fatal(err)
	}
	want := driver.Key{Allocation: 7, Of: 2, Part: "proxy", Restarts: 1}
	if c.Key != want || c.Image != "proxy:8080" || c.NetworkOf != a.Instance.Data || len(c.Ports) != 0 ||
		c.Resources.Memory != 32 || len(c.Volumes) != 1 || c.Volumes[0].Path != "/srv/logs" {
		t.Errorf("unexpected config: %+v", c)
	}
	if c.Env["A"] != "" || c.Env["B"] != "web" || c.Env["CUBE_PART_NAME"] != "proxy" || c.Env["CUBE_MEMORY"] != "32" ||
		c.Env["CUBE_ADDR_http"] != "10.0.0.1:20001" {
		t.Errorf("unexpected environment: %v", c.Env)
	}
	p.Kind = api.KindPrestart
	c, err = ConfigureHook(&api.Job{}, &a, &m, task, &p, Placement{Node: node, ID: "7", Dir: "/dir"})
	if err != nil ||
		c.NetworkOf != "" {
		t.Errorf("prestart hook joined network %q, %v", c.NetworkOf, err)
	}
	// A prestart can prepare the payload for the main instance.
	task.DispatchPayload = &api.DispatchPayload{File: "x"}
	c, err = ConfigureHook(&api.Job{Dispatched: &api.Dispatched{Keys: []string{"k"}}}, &a, &m, task, &p,
		Placement{Node: node, ID: "7", Dir: "/dir"})
	if _, told := c.Env["CUBE_META_k"]; err != nil || !told || c.Env["CUBE_PAYLOAD_FILE"] != "/dispatch/x" ||
		len(c.Volumes) != 2 {
		t.Errorf("prestart hook of a dispatched job: got %v in %v, %v", c.Volumes, c.Env, err)
	}
}

func TestAttackHugeExpansion(t *testing.T) {
	text := strings.Repeat("${meta.rack}", 10_000)
	a, task, n := specWorld(func(task *api.Task) { task.Args = []string{text} })
	n.Meta["rack"] = strings.Repeat("x", 4096)
	if _, err := Configure(&api.Job{}, a, task, Placement{Node: n}); !errors.Is(err, ErrRenderedTooLarge) {
		t.Errorf("arguments: %v", err)
	}
}

// run returns an allocation with a running instance after n restarts.
func run(n uint32) instance.State {
	a := instance.State{ID: 7, Stage: instance.StageRunning, StartedVersion: 1,
		Assigned: instance.Assigned{Job: "web", Task: "web", Version: 1, Driver: "fake"}}
	a.Status = model.AllocationStatus{ID: 7, Seq: 5, Restarts: n, Phase: api.PhaseRunning, StartedAt: 1}
	a.Instance = driver.Handle{Key: a.Key(), Data: fmt.Sprint("i", n)}
	return a
}

func TestEphemeralDiskSurvivesRestarts(t *testing.T) {
	dir := t.TempDir()
	disk := EphemeralDiskDir(dir, 0)
	if err := os.Mkdir(disk+".new", 0o700); err != nil { // left behind by a crash
		t.Fatal(err)
	}
	for _, name := range []string{"first", "second"} {
		if err := ensureEphemeralDisk(disk); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(disk, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if files, err := os.ReadDir(disk); len(files) != 2 {
		t.Errorf("the disk has %v, %v", files, err)
	}
	if info, err := os.Stat(disk); err != nil || info.Mode().Perm() != 0o777 {
		t.Errorf("the directory itself: %v, %v", info, err)
	}
}

func TestWhoGetsTheContainerName(t *testing.T) {
	for what, change := range map[string]func(*api.Job, *instance.State, *api.Task){
		"":                       func(*api.Job, *instance.State, *api.Task) {},
		"a second instance":      func(_ *api.Job, a *instance.State, _ *api.Task) { a.Slot = 1 },
		"a sidecar":              func(_ *api.Job, a *instance.State, _ *api.Task) { a.Part = "proxy" },
		"a tenant":               func(j *api.Job, _ *instance.State, _ *api.Task) { j.Name = "team:shop" },
		"a preview":              func(j *api.Job, _ *instance.State, _ *api.Task) { j.Name = "default--pr1:shop" },
		"a job on Cube's bridge": func(j *api.Job, _ *instance.State, _ *api.Task) { j.Together = false },
		"a console": func(j *api.Job, _ *instance.State, t *api.Task) {
			*j = *j.ConsoleJob(t, &api.ConsoleRequest{})
			j.Name = "shop/console-1"
		},
		"a task that starts first": func(_ *api.Job, _ *instance.State, t *api.Task) {
			t.Update.Order = api.OrderStartFirst
		},
		"a name like Cube's": func(_ *api.Job, _ *instance.State, t *api.Task) {
			t.Config["container_name"] = "cube-blog-db-8df40b8200000000-1"
		},
	} {
		a, task, n := specWorld(func(t *api.Task) {
			t.Config = map[string]any{"container_name": "blog_db"}
			t.Update.Order = api.OrderStopFirst
		})
		a.Slot = 0
		j := &api.Job{Name: "shop", Type: api.JobService, Together: true, Tasks: []*api.Task{task}}
		change(j, a, task)
		c, err := Configure(j, a, task, Placement{Node: n})
		if err != nil {
			t.Fatal(err)
		}
		if (c.ContainerName == "blog_db") != (what == "") || (what != "" && c.ContainerName != "") {
			t.Errorf("%q gets the name %q", what, c.ContainerName)
		}
	}
}
