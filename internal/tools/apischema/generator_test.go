package apischema

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"cube/api"
)

func TestProperties(t *testing.T) {
	g := NewGenerator("../../..")
	for _, c := range []struct {
		value       any
		field, want string
	}{
		{api.Resources{}, "Memory", `"x-unit":"MiB"`},
		{api.Scale{}, "Memory", `"x-unit":"percent"`},        // shares the comment of CPU
		{api.RoutePoint{}, "P95", `"x-unit":"milliseconds"`}, // a percentile is no percentage
		{api.Task{}, "KillTimeout", `"x-unit":"nanoseconds"`},
		{api.Task{}, "Drain", "If it is absent, DefaultDrain (10s) applies."},
		{api.Restart{}, "Mode", `"enum":["delay","fail"]`},
		{api.Problem{}, "Object", `"const":""`},
		{api.Job{}, "Datacenters", `"type":["array","null"]`},
		{api.Job{}, "Tasks", `"type":"array"`},
	} {
		got, _ := json.Marshal(g.property(g.Fields(reflect.TypeOf(c.value))[c.field], Response))
		if !strings.Contains(string(got), c.want) {
			t.Errorf("%T.%s lacks %s: %s", c.value, c.field, c.want, got)
		}
	}
}

func TestMissingComments(t *testing.T) {
	type cache struct {
		Entries, MaxSize int
		Used             *int64
	}
	g := NewGenerator("../../..")
	g.Schema(reflect.TypeFor[cache](), Response)
	want := `apischema.cache needs a doc comment
apischema.cache.MaxSize needs a unit in its comment
apischema.cache.Used needs a unit in its comment`
	if err := g.Err(); err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}
