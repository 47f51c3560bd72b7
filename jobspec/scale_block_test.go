package jobspec

import (
	"reflect"
	"strings"
	"testing"

	"cube/api"
)

func TestScaleBlock(t *testing.T) {
	f, err := Parse([]byte(inTask(`scale {
		min = 2
		max = 20
		cpu = "60%"
		time_zone = "UTC"
		at "0 8 * * *" { min = 6 }
		at "0 19 * * *" { max = 4 }
	}`)), "f.hcl", nil)
	if err != nil {
		t.Fatal(err)
	}
	want := &api.Scale{Min: 2, Max: 20, CPU: 60,
		At: []api.ScaleSchedule{{Cron: "0 8 * * *", Min: 6, Max: 20}, {Cron: "0 19 * * *", Min: 2, Max: 4}}}
	if task := f.Jobs[0].Tasks[0]; task.Count != 2 || !reflect.DeepEqual(task.Scale, want) {
		t.Errorf("count = %d, scale = %+v", task.Count, task.Scale)
	}
}

func TestInvalidScaleBlocks(t *testing.T) {
	// The block starts in line 3, and each semicolon starts a new line.
	for _, c := range []struct{ src, want string }{
		{`scale {;max = 3;}`, `3:3: scale requires a target`},
		{`scale {;cpu = "60%";}`, `3:3: max is required`},
		{`scale {;max = 3;cpu = 0.6;}`, `5:7: cpu must be a quoted percentage`},
		{`scale {;max = 3;cpu = "0%";}`, `5:7: cpu must be at least 1%`},
		{`scale {;max = 3;cpu = "NaN%";}`, `5:7: cpu must be between 1% and 1000%`},
		{`scale {;max = 3;memory = "95%";}`, `5:10: memory must be between 1% and 90%`},
		{`scale {;max = 3;requests = 10;}`, `5:12: scaling on requests requires a route`},
		{`scale {;max = 3;requests = 10;};route "a.test" {;redirect = "https://b.test";}`, `5:12: scaling on requests`},
		{`scale {;max = 3;requests = 0;}`, `5:12: requests must be between 1 and 100000`},
		{`scale {;requests = 10;}`, `3:3: max is required`},
		{`scale {;min = 4;max = 3;cpu = "60%";}`, `5:7: max must be at least min (4), got 3`},
		{`scale {;min = 0;max = 3;cpu = "60%";}`, `4:7: min must be at least 1`},
		{`scale {;max = 3;cpu = "60%";};count = 4`, `7:9: count must be between the scale block's min (1)`},
		{`scale {;max = 3;cpu = "60%";};type = "batch"`, `3:3: scale is only allowed in service jobs`},
		{`scale {;min = 2;};type = "system"`, `3:3: scale is only allowed in service jobs`},
		{`scale {;at "@daily" {};}`, `4:1: a schedule requires at least two "at" blocks`},
		{`scale {;at "@daily" {};at "8 * *" {};}`, `5:1: "8 * *" must have 5 fields`},
		{`scale {;at "@daily" {};at "@hourly" {;max=0;};}`, `6:5: max must be at least min (1), got 0`},
		{`scale {;at "@daily" {};at "@hourly" {};time_zone = "Mars";}`, `6:13: unknown time_zone "Mars"`},
	} {
		_, err := Parse([]byte(inTask(strings.ReplaceAll(c.src, ";", "\n"))), "f.hcl", nil)
		if err == nil || !strings.Contains(err.Error(), "f.hcl:"+c.want) {
			t.Errorf("%s: %v, want %s", c.src, err, c.want)
		}
	}
}
