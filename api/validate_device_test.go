package api

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// withDevices returns a valid job whose task requests devices, one of them with default values.
func withDevices() *Job {
	j := validJob()
	j.Tasks[0].Devices = []DeviceRequest{
		{Type: "nic"},
		{Type: "gpu", Count: 1, Share: 500, Constraints: []Constraint{{Attribute: "${device.model}", Value: "A100"},
			{"device.memory_gib", OpGreaterEqual, "40"}}},
	}
	j.Canonicalize()
	return j
}

func TestCanonicalizeDevices(t *testing.T) {
	j := withDevices()
	if err := j.Validate(); err != nil {
		t.Fatal(err)
	}
	want := []DeviceRequest{
		{"gpu", 1, 500, []Constraint{{"device.model", OpEqual, "A100"}, {"device.memory_gib", OpGreaterEqual, "40"}}},
		{"nic", 1, WholeDevice, nil},
	}
	if !reflect.DeepEqual(j.Tasks[0].Devices, want) {
		t.Errorf("got devices %+v", j.Tasks[0].Devices)
	}
}

func TestInvalidDevices(t *testing.T) {
	cases := map[string]struct {
		break_ func(*DeviceRequest)
		want   string
	}{
		"no type": {func(d *DeviceRequest) { d.Type = "" }, `device type "" must not be empty`},
		"type": {func(d *DeviceRequest) { d.Type = "GPU\n" },
			"device type \"GPU\\n\" must contain only lowercase letters, digits and hyphens, and must not"},
		"twice":       {func(d *DeviceRequest) { d.Type = "nic" }, "twice"},
		"count -1":    {func(d *DeviceRequest) { d.Count = -1 }, "count must be between 1 and 64, got -1"},
		"count 65":    {func(d *DeviceRequest) { d.Count = 65 }, "count must be between 1 and 64, got 65"},
		"share -1":    {func(d *DeviceRequest) { d.Share = -1 }, "share must be between 0.001 and 1, got -0.001"},
		"share 1001":  {func(d *DeviceRequest) { d.Share = 1001 }, "share must be between 0.001 and 1, got 1.001"},
		"part of two": {func(d *DeviceRequest) { d.Count = 2 }, "share = 0.5 requires count = 1, got 2"},
		"bare name":   {func(d *DeviceRequest) { d.Constraints[0].Attribute = "model" }, "did you mean device.model?"},
		"of the node": {func(d *DeviceRequest) { d.Constraints[0].Attribute = "node.name" },
			`"node.name" is not a device attribute: use device.model or device.KEY. Node constraints`},
		"no key": {func(d *DeviceRequest) { d.Constraints[0].Attribute = "device." },
			`invalid attribute "device."`},
		"operator": {func(d *DeviceRequest) { d.Constraints[0].Operator = "~" }, "operator \"~\""},
		"hosts": {func(d *DeviceRequest) { d.Constraints[0] = Constraint{Operator: OpDistinctHosts} },
			"distinct_hosts is not supported for devices: use a constraint in the task"},
		"no value": {func(d *DeviceRequest) { d.Constraints[1].Value = "" },
			"value is required for operator >="},
		"run time": {func(d *DeviceRequest) { d.Constraints[0].Value = "${node.name}" },
			`value must not contain node attributes, got "${node.name}": constraints are checked`},
		"regexp": {func(d *DeviceRequest) { d.Constraints[0].Operator, d.Constraints[0].Value = OpRegexp, "a(" },
			"regular expression"},
		"regexp, huge": {func(d *DeviceRequest) {
			d.Constraints[0].Operator, d.Constraints[0].Value = OpRegexp, strings.Repeat("b{1,1000}", 30)
		}, "size limit"},
		"conditions": {func(d *DeviceRequest) { d.Constraints = make([]Constraint, 65) },
			"at most 64 constraints are allowed, got 65"},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			j := withDevices()
			c.break_(&j.Tasks[0].Devices[0])
			j.Canonicalize()
			err := j.Validate()
			if CodeOf(err) != CodeInvalid || !strings.Contains(err.Error(), c.want) ||
				strings.ContainsAny(err.Error(), "\n\x1b\x00") {
				t.Errorf("got %v, want one line with %q", err, c.want)
			}
		})
	}
	j := withDevices()
	for i := range 17 {
		j.Tasks[0].Devices = append(j.Tasks[0].Devices, DeviceRequest{Type: fmt.Sprintf("x%d", i)})
	}
	j.Canonicalize()
	if CodeOf(j.Validate()) != CodeInvalid {
		t.Error("accepted 19 types of devices")
	}
	j = withDevices()
	j.Tasks[0].Devices[0].Share = 2000
	var f *FieldError
	if err := j.Validate(); !errors.As(err, &f) ||
		strings.Join(f.Path, "/") != `task "web"/resources/device "gpu"/share` {
		t.Errorf("%v: got path %v", err, f)
	}
}

func TestDevicesInJSON(t *testing.T) {
	var task Task
	if err := json.Unmarshal([]byte(`{"Name":"a","Devices":[{"Type":"gpu","Count":2}]}`), &task); err != nil ||
		task.Devices[0].Count != 2 {
		t.Errorf("got %+v, %v", task.Devices, err)
	}
	for _, text := range []string{`{"Devices":[{"Type":"gpu","Model":"x"}]}`,
		`{"Devices":[{"Type":"gpu","Share":0.5}]}`, `{"Devices":{"gpu":1}}`} {
		if err := json.Unmarshal([]byte(text), &task); err == nil {
			t.Errorf("accepted %s", text)
		}
	}
}

// TestDevicesNeedNewInstance checks that changed device requests require a new instance.
func TestDevicesNeedNewInstance(t *testing.T) {
	for name, change := range map[string]func(*Task){
		"type":       func(k *Task) { k.Devices[0].Type = "fpga" },
		"count":      func(k *Task) { k.Devices[1].Count = 2 },
		"share":      func(k *Task) { k.Devices[0].Share = 250 },
		"constraint": func(k *Task) { k.Devices[0].Constraints[0].Value = "H100" },
		"none":       func(k *Task) { k.Devices = nil },
	} {
		a, b := withDevices(), withDevices()
		if !SameInstance(a.Tasks[0], b.Tasks[0]) || !SpecEqual(a, b) {
			t.Fatal("equal device requests need a new instance")
		}
		change(b.Tasks[0])
		if SameInstance(a.Tasks[0], b.Tasks[0]) || SpecEqual(a, b) {
			t.Errorf("%s: no new instance needed", name)
		}
	}
}

func TestCheckDevices(t *testing.T) {
	fine := func() []DeviceGroup {
		return []DeviceGroup{
			{Type: "gpu", Model: "T4", IDs: []string{"GPU-3"}},
			{Type: "gpu", Model: "A100", IDs: []string{"GPU-2", "GPU-1"},
				Attributes: map[string]string{"vendor": "nvidia"}},
			{Type: "fuse", IDs: []string{"/dev/fuse"}},
		}
	}
	g := fine()
	SortDevices(g)
	if g[0].Type != "fuse" || g[1].Model != "A100" || g[1].IDs[0] != "GPU-1" ||
		CheckDevices(g) != nil || CheckDevices(nil) != nil {
		t.Errorf("got %+v, %v", g, CheckDevices(g))
	}
	for name, c := range map[string]struct {
		break_ func([]DeviceGroup) []DeviceGroup
		want   string
	}{
		"type": {func(g []DeviceGroup) []DeviceGroup { g[0].Type = "My GPU"; return g },
			"the type must contain only lowercase letters, digits and hyphens, and must not start or"},
		"model": {func(g []DeviceGroup) []DeviceGroup { g[0].Model = "\x1b[31m"; return g }, "model"},
		"long model": {func(g []DeviceGroup) []DeviceGroup { g[0].Model = strings.Repeat("m", 129); return g },
			"model"},
		"no ID": {func(g []DeviceGroup) []DeviceGroup { g[0].IDs = nil; return g },
			"the number of IDs must be between 1 and 64, got 0"},
		"65 IDs": {func(g []DeviceGroup) []DeviceGroup { g[0].IDs = make([]string, 65); return g },
			"the number of IDs must be between 1 and 64, got 65"},
		"empty ID": {func(g []DeviceGroup) []DeviceGroup { g[0].IDs[0] = ""; return g },
			`IDs must be 1 to 128 bytes long and must not contain commas or spaces, got ""`},
		"comma in ID": {func(g []DeviceGroup) []DeviceGroup { g[0].IDs[0] = "a,b"; return g }, "comma"},
		"ID twice": {func(g []DeviceGroup) []DeviceGroup { g[1].IDs[0] = "GPU-1"; return g },
			`ID "GPU-1" is already used by device "gpu"`},
		"of another": {func(g []DeviceGroup) []DeviceGroup { g[2].IDs[0] = "GPU-1"; return g },
			`ID "GPU-1" is already used by device "fuse"`},
		"attribute": {func(g []DeviceGroup) []DeviceGroup { g[1].Attributes["model"] = "x"; return g },
			`attribute name "model" is reserved`},
		"key": {func(g []DeviceGroup) []DeviceGroup { g[1].Attributes[""] = "x"; return g },
			`attributes: invalid key ""`},
		"groups": {func(g []DeviceGroup) []DeviceGroup {
			for i := range 14 {
				g = append(g, DeviceGroup{Type: "x", IDs: []string{fmt.Sprint(i)}})
			}
			return g
		}, "at most 16 device groups are allowed, got 17"},
	} {
		g := c.break_(fine())
		SortDevices(g)
		if err := CheckDevices(g); CodeOf(err) != CodeInvalid || !strings.Contains(err.Error(), c.want) ||
			strings.ContainsAny(err.Error(), "\n\x1b") {
			t.Errorf("%s: got %v, want one line with %q", name, err, c.want)
		}
	}
	if err := CheckDevices(fine()); CodeOf(err) != CodeInvalid || !strings.Contains(err.Error(), "sorted") {
		t.Errorf("not sorted: got %v", err)
	}
}

// TestSortDevices checks that the result does not depend on the order in which devices were found.
func TestSortDevices(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(0, 6).Draw(t, "groups")
		var one, two []DeviceGroup
		for i := range n {
			ids := []string{fmt.Sprintf("%d-a", i), fmt.Sprintf("%d-b", i), fmt.Sprintf("%d-c", i)}
			g := DeviceGroup{Type: rapid.SampledFrom([]string{"gpu", "nic"}).Draw(t, "type"),
				Model: rapid.SampledFrom([]string{"", "m", "n"}).Draw(t, "model")}
			h := g
			g.IDs, h.IDs = ids, rapid.Permutation(ids).Draw(t, "ids")
			one, two = append(one, g), append(two, h)
		}
		two = rapid.Permutation(two).Draw(t, "order")
		SortDevices(one)
		SortDevices(two)
		if !reflect.DeepEqual(one, two) || CheckDevices(one) != nil {
			t.Fatalf("got %+v and %+v: %v", one, two, CheckDevices(one))
		}
	})
}
