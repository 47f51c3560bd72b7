package fsm

import (
	"fmt"
	"strings"
	"testing"

	"cube/api"
)

func TestRouteSizeIsLimited(t *testing.T) {
	large := func(job string) *RegisterJobs { // 2.4 MB, since JSON needs six bytes for each "<"
		b := submitRouted(api.ShortName(job))
		b.Jobs[0].Name = job
		for i := range 100 {
			r := api.NewRoute(fmt.Sprintf("%s.test/%d", api.ShortName(job), i))
			r.Headers = map[string]string{"Link": strings.Repeat("<", 4000)}
			b.Jobs[0].Tasks[0].Routes = append(b.Jobs[0].Tasks[0].Routes, r)
		}
		return b
	}
	s := newState()
	submit := func(name string) error {
		return s.apply(s.index+1, &Command{Body: large(name)}).Err
	}
	s.apply(1, &Command{Body: &InitCluster{ClusterID: "c"}})
	for _, name := range []string{"a", "a", "b:b", "c:c", "d:d", "e:e"} {
		equal(t, name, submit(name), nil)
	}
	equal(t, "a full namespace", api.CodeOf(submit("x")), api.CodeConflict)
	equal(t, "another namespace", submit("f:f"), nil)
	equal(t, "a full cluster", api.CodeOf(submit("g:g")), api.CodeConflict)
}
