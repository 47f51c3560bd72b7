package api

import (
	"encoding/json"
	"strings"
	"testing"
	"time"
)

func TestReserved(t *testing.T) {
	task := DefaultTask("web")
	task.Resources = Resources{CPU: 100, Memory: 128, Disk: 10, Swap: 64}
	add := func(kind PartKind, r Resources) { task.Parts = append(task.Parts, TaskPart{Kind: kind, Resources: r}) }
	if got := task.Reserved(); got != (Resources{CPU: 100, Memory: 128, Disk: 10}) { // swap is not reserved
		t.Errorf("without sidecars: got %+v", got)
	}
	add(KindPrestart, Resources{CPU: 500, Memory: 64, Swap: 64})
	add(KindSidecar, Resources{CPU: 50, Memory: 32})
	add(KindSidecar, Resources{CPU: 50, Memory: 32, Disk: 5})
	add(KindPoststop, Resources{CPU: 100, Memory: 512})
	if got, want := task.Reserved(), (Resources{CPU: 500, Memory: 512, Disk: 15}); got != want {
		t.Errorf("got %+v, want %+v: the sum of what runs at the same time, and enough for each hook", got,
			want)
	}
}

func TestCanonicalizeParts(t *testing.T) {
	j := &Job{Name: "web", Tasks: []*Task{DefaultTask("web")}}
	j.Tasks[0].Image = "i"
	text := `[{"Name":"tidy","Kind":"poststop","Image":"i"},{"Name":"z","Kind":"sidecar","Image":"i"},
	{"Name":"two","Kind":"prestart","Image":"i"},
		{"Name":"a","Kind":"sidecar","Image":"i"},{"Name":"one","Kind":"prestart","Image":"i","Timeout":1000000000}]`
	if err := json.Unmarshal([]byte(text), &j.Tasks[0].Parts); err != nil {
		t.Fatal(err)
	}
	j.Canonicalize()
	if err := j.Validate(); err != nil {
		t.Fatal(err)
	}
	var names string
	for _, p := range j.Tasks[0].Parts {
		names += p.Name + " "
	}
	if names != "two one a z tidy " {
		t.Errorf("got order %s, want prestarts, sidecars and poststops, with hooks as in the file", names)
	}
	if p := j.Tasks[0].Part("tidy"); p.Timeout != DefaultPoststopTimeout || p.Resources.Memory != DefaultMemory {
		t.Errorf("defaults are %+v", p)
	}
	if err := json.Unmarshal([]byte(`{"Name":"x","Ports":[]}`), &TaskPart{}); err == nil {
		t.Error("accepted an unknown field")
	}
	if b, err := json.Marshal(DefaultTask("web")); err != nil || strings.Contains(string(b), "Part") {
		t.Errorf("the JSON of a task without sidecars is %s, %v; it must not contain Parts", b,
			err)
	}
}

func TestPartsDefaultToTheTasksImage(t *testing.T) {
	task := DefaultTask("web")
	task.Image = ClusterImagePrefix + "web"
	task.Parts = []TaskPart{DefaultPart(KindPrestart, "own"), DefaultPart(KindSidecar, "other")}
	task.Parts[1].Image = "proxy:3"
	j := &Job{Name: "web", Tasks: []*Task{task}}
	j.Canonicalize()
	if err := j.Validate(); err != nil {
		t.Fatal(err)
	}
	task.Image += "@sha256:" + strings.Repeat("a", 64) // as the servers do for a built image
	if got := task.Part("own").AsTask(task).Image; got != task.Image {
		t.Errorf("a hook without an image runs %q, want %q", got, task.Image)
	}
	if got := task.Part("other").AsTask(task).Image; got != "proxy:3" {
		t.Errorf("a sidecar with an image runs %q", got)
	}
}

func TestRedactAndDiffParts(t *testing.T) {
	with := func(change func(*TaskPart)) *Job {
		task := DefaultTask("web")
		task.Image = "i"
		p := DefaultPart(KindSidecar, "proxy")
		p.Image = "proxy:1"
		p.Env = map[string]string{"KEY": "secret"}
		p.Sensitive = []string{"KEY"}
		if change != nil {
			change(&p)
			task.Parts = []TaskPart{p}
		}
		return &Job{Name: "web", Type: JobService, Priority: DefaultPriority, Tasks: []*Task{task}}
	}
	same := func(*TaskPart) {}
	if got := with(same).Redacted().Tasks[0].Parts[0].Env["KEY"]; got != RedactedValue {
		t.Errorf("the sensitive value is %q", got)
	}
	d := DiffJobs(with(nil), with(same))
	b, _ := json.Marshal(d.Blocks)
	want := `[{"Kind":"edited","Block":"task","Name":"web","Blocks":[` +
		`{"Kind":"added","Block":"sidecar","Name":"proxy","Forces":true,"Fields":[` +
		`{"Kind":"added","Name":"image","Old":"","New":"\"proxy:1\""},` +
		`{"Kind":"added","Name":"sensitive","Old":"","New":"[\"KEY\"]"}],` +
		`"Blocks":[{"Kind":"added","Block":"env","Fields":[` +
		`{"Kind":"added","Name":"KEY","Old":"","New":"\u003csensitive\u003e"}]}]}]}]`
	if string(b) != want {
		t.Errorf("new sidecar: got %s\nwant %s", b, want)
	}
	if SameInstance(with(same).Tasks[0], with(func(p *TaskPart) { p.Image = "proxy:2" }).Tasks[0]) {
		t.Error("SameInstance ignores a changed sidecar")
	}
	d = DiffJobs(with(same), with(func(p *TaskPart) { p.Kind, p.Timeout = KindPrestart, time.Minute }))
	if blocks := d.Blocks[0].Blocks; len(blocks) != 2 || blocks[0].Block+blocks[1].Block != "prestartsidecar" {
		t.Errorf("sidecar that becomes a prestart: got %+v", blocks)
	}
}
