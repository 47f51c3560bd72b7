package convert

import (
	"os"
	"reflect"
	"regexp"
	"testing"

	"cube/api"
	"cube/jobspec"
)

// TestTraefikGuide checks that converting the guide's Compose file produces the same port and route as the task shown
// next to it.
func TestTraefikGuide(t *testing.T) {
	page, err := os.ReadFile("../../website/docs/converting.md")
	if err != nil {
		t.Fatal(err)
	}
	blocks := regexp.MustCompile("(?s)```yaml\n(.*?)```.*?```hcl\n(.*?)```").FindSubmatch(page)
	converted, err := Compose(blocks[1], Options{FileName: "compose.yaml", Name: "shop"})
	if err != nil {
		t.Fatal(err)
	}
	parse := func(src []byte) *api.Task {
		file, err := jobspec.Parse(src, "shop.hcl", nil)
		if err != nil {
			t.Fatal(err)
		}
		return file.Jobs[0].Tasks[0]
	}
	got, want := parse(converted.HCL), parse(blocks[2])
	if len(got.Ports) != 1 || len(got.Routes) != 1 {
		t.Fatalf("want one port and one route in:\n%s", converted.HCL)
	}
	want.Routes[0].Port = got.Ports[0].Label // Compose has no names for ports
	if got.Ports[0].To != want.Ports[0].To || !reflect.DeepEqual(got.Routes, want.Routes) {
		t.Errorf("the guide shows:\n%s\nbut the converter writes:\n%s", blocks[2], converted.HCL)
	}
}
