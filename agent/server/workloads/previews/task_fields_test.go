package previews

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"cube/api"
	"cube/fsm"
)

// What a change of a field does to running instances; see Task.instance in package api.
const (
	replaces = "replaces instances"
	inPlace  = "changes in place"
)

// Whether a field has an effect on release steps and consoles; see Task.oneOffTask in package api.
const (
	inherited   = "reaches one-off runs"
	releaseOnly = "only reaches release steps"
	dropped     = "doesn't reach one-off runs"
)

// What a preview does with a field; see adaptJob and editSettings.
const (
	kept    = "is kept in a preview"
	adapted = "is adapted for a preview"
	refused = "is refused in a preview"
)

// taskFields has at least one row for each field of api.Task. A field whose parts are treated differently has more.
// Where a value can name production's host, the sample has HOST.
var taskFields = []struct{ field, sample, instance, oneOff, preview string }{
	{"Name", `"other"`, replaces, inherited, kept},
	{"Count", `3`, inPlace, dropped, adapted},
	{"Driver", `"sandbox"`, replaces, inherited, kept},
	{"Driver", `"raw_exec"`, replaces, inherited, refused},
	{"Image", `"HOST/web:2"`, replaces, inherited, kept},
	{"Command", `"/srv/HOST/run"`, replaces, dropped, kept},
	{"Args", `["HOST"]`, replaces, dropped, adapted},
	{"Env", `{"A": "HOST"}`, replaces, inherited, adapted},
	{"User", `"app"`, replaces, inherited, kept},
	{"WorkDir", `"/srv/HOST"`, replaces, inherited, kept},
	{"Ports", `[{"Label": "db", "To": 5432}]`, replaces, inherited, kept},
	{"Ports", `[{"Label": "db", "Static": 5432, "Public": true}]`, replaces, inherited, adapted},
	{"Resources", `{"Memory": 8192, "MemoryMax": 8192}`, replaces, inherited, kept},
	{"Devices", `[{"Type": "gpu"}]`, replaces, dropped, kept},
	{"Volumes", `[{"Name": "data", "Kind": "own"}]`, replaces, inherited, kept},
	{"Volumes", `[{"Name": "data", "Source": "of-the-node"}]`, replaces, inherited, refused},
	{"Volumes", `[{"Name": "data", "Kind": "own", "Backup": {}}]`, replaces, inherited, adapted},
	{"Restart", `{"Attempts": 7}`, inPlace, dropped, kept},
	{"Reschedule", `{"Attempts": 7}`, inPlace, dropped, kept},
	{"Checks", `[{"Path": "/?h=HOST", "Headers": {"Host": "HOST"}, "Body": "HOST"}]`, inPlace, dropped, adapted},
	{"Checks", `[{"Command": ["curl", "HOST"]}]`, inPlace, dropped, adapted},
	{"Update", `{"MaxParallel": 7}`, inPlace, dropped, kept},
	{"Update", `{"Canary": 1}`, inPlace, dropped, adapted},
	{"Constraints", `[{"Attribute": "a", "Value": "b"}]`, inPlace, inherited, kept},
	{"Affinities", `[{"Attribute": "a", "Value": "b"}]`, inPlace, inherited, kept},
	{"DependsOn", `[{"Task": "db"}]`, inPlace, dropped, kept},
	{"Spreads", `[{"Attribute": "a"}]`, inPlace, dropped, kept},
	{"KillTimeout", `7`, replaces, releaseOnly, kept},
	{"KillSignal", `"SIGINT"`, replaces, releaseOnly, kept},
	{"Meta", `{"a": "HOST"}`, inPlace, inherited, adapted},
	{"Config", `{"read_only": true}`, replaces, inherited, kept},
	{"Config", `{"entrypoint": ["serve", "HOST"], "extra_hosts": ["HOST:127.0.0.1"]}`, replaces, inherited, adapted},
	{"Config", `{"privileged": true}`, replaces, inherited, refused},
	{"SharedMounts", `[{"Name": "media"}]`, replaces, inherited, refused},
	{"ImageVolumes", `["/data"]`, inPlace, dropped, kept},
	{"ImagePorts", `["80/tcp"]`, inPlace, dropped, kept},
	{"Aliases", `["cache"]`, inPlace, dropped, kept},
	{"Pull", `"always"`, inPlace, dropped, kept},
	{"Database", `true`, inPlace, dropped, kept},
	{"Parallel", `2`, inPlace, dropped, kept},
	{"API", `{"Role": "ci"}`, replaces, dropped, kept},
	{"ShutdownDelay", `7`, inPlace, dropped, kept},
	{"MaxRunDuration", `7`, inPlace, dropped, kept},
	{"Routes", `[{"Host": "HOST", "Redirect": "https://HOST"}]`, inPlace, dropped, adapted},
	{"Routes", `[{"Headers": {"A": "HOST"}, "RequestHeaders": {"A": "HOST"}}]`, inPlace, dropped, adapted},
	{"Exposes", `[{"Listen": 5432}]`, inPlace, dropped, adapted},
	{"Drain", `7`, inPlace, dropped, kept},
	{"StableAddress", `true`, replaces, inherited, kept},
	{"Metadata", `true`, replaces, inherited, refused},
	{"Networks", `[{"Name": "back", "Aliases": ["HOST"]}]`, replaces, inherited, adapted},
	{"Networks", `[{"Name": "back", "External": "proxy"}]`, replaces, inherited, refused},
	{"Scale", `{"Min": 1, "Max": 3}`, inPlace, dropped, adapted},
	{"Migrate", `{"MaxParallel": 7}`, inPlace, dropped, kept},
	{"Disconnect", `{"LostAfter": 7}`, inPlace, dropped, kept},
	{"EphemeralDisks", `[{"Destination": "/scratch"}]`, replaces, inherited, kept},
	{"DispatchPayload", `{"File": "input"}`, replaces, dropped, kept},
	{"Artifacts", `[{"Name": "a", "Source": "https://HOST/a"}]`, replaces, inherited, kept},
	{"SecretFiles", `[{"Name": "artifact/a"}]`, replaces, inherited, kept},
	{"Parts", `[{"Args": ["HOST"], "Env": {"A": "HOST"}, "Templates": [{"Data": "HOST"}]}]`, replaces, dropped, adapted},
	{"Parts", `[{"Config": {"entrypoint": ["serve", "HOST"]}}]`, replaces, dropped, adapted},
	{"Parts", `[{"Config": {"privileged": true}}]`, replaces, dropped, refused},
	{"Release", `{"Args": ["HOST"], "Env": {"A": "HOST"}}`, inPlace, releaseOnly, adapted},
	{"Sensitive", `["A"]`, replaces, inherited, kept},
	{"Secrets", `{"key": 2}`, replaces, inherited, kept},
	{"Templates", `[{"Destination": "/a", "Data": "HOST"}]`, replaces, inherited, adapted},
	{"SensitiveValues", `{"args[0]": "HOST"}`, replaces, dropped, adapted},
	{"SensitiveValues", `{"config.entrypoint[1]": "HOST"}`, replaces, inherited, adapted},
}

const productionHost = "shop.example.com"

func TestTaskFieldsAreClassified(t *testing.T) {
	listed := map[string]bool{}
	for _, row := range taskFields {
		listed[row.field] = true
		plain, changed := plainJob(), plainJob()
		field := reflect.ValueOf(changed.Tasks[0]).Elem().FieldByName(row.field)
		sample := strings.ReplaceAll(row.sample, "HOST", productionHost)
		if err := api.DecodeJSON([]byte(sample), field.Addr().Interface()); err != nil {
			t.Fatalf("%s: %v", row.field, err)
		}
		if api.SameTask(plain.Tasks[0], changed.Tasks[0]) {
			t.Errorf("%s: the sample %s changes nothing", row.field, row.sample)
		}
		got := [...]string{effectOnInstances(plain, changed), effectOnOneOffs(plain, changed), effectOfPreview(changed)}
		if want := [...]string{row.instance, row.oneOff, row.preview}; got != want {
			t.Errorf("%s = %s: got %q, want %q", row.field, row.sample, got, want)
		}
	}
	for _, f := range reflect.VisibleFields(reflect.TypeFor[api.Task]()) {
		if !listed[f.Name] {
			t.Errorf("decide what Task.%s means for instances, one-off runs and previews, and add it to taskFields",
				f.Name)
		}
	}
}

func plainJob() *api.Job {
	t := api.DefaultTask("web")
	t.Release = &api.Release{Command: "migrate"}
	return &api.Job{Name: "review--7:web", Type: api.JobService, Tasks: []*api.Task{t}}
}

func effectOnInstances(a, b *api.Job) string {
	if api.SameInstance(a.Tasks[0], b.Tasks[0]) {
		return inPlace
	}
	return replaces
}

func effectOnOneOffs(a, b *api.Job) string {
	release := func(j *api.Job) *api.Task { return j.ReleaseJob(j.Tasks[0]).Tasks[0] }
	console := func(j *api.Job) *api.Task { return j.ConsoleJob(j.Tasks[0], &api.ConsoleRequest{}).Tasks[0] }
	sameRelease := api.SameTask(release(a), release(b))
	sameConsole := api.SameTask(console(a), console(b))
	switch {
	case sameRelease && sameConsole:
		return dropped
	case sameConsole:
		return releaseOnly
	case sameRelease:
		return "only reaches consoles"
	}
	return inherited
}

// effectOfPreview changes j as Adapt does, but without validation, so that a sample needs no other fields.
func effectOfPreview(j *api.Job) string {
	before, _ := json.Marshal(j.Tasks[0])
	a := &adapter{snapshot: fsm.New().Snapshot(), hosts: map[string]string{productionHost: "7-shop.pr.test"}}
	if a.adaptJob(j) != nil || CheckVolumes([]*api.Job{j}) != nil {
		return refused
	}
	a.replaceHosts([]*api.Job{j})
	after, _ := json.Marshal(j.Tasks[0])
	switch {
	case string(after) == string(before):
		return kept
	case strings.Contains(string(after), productionHost):
		return fmt.Sprintf("still names production in %s", after)
	}
	return adapted
}
