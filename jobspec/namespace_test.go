package jobspec

import (
	"fmt"
	"strings"
	"testing"

	"cube/api"
)

func TestNamespaces(t *testing.T) {
	for _, c := range []struct{ fallback, label, key, want, problem string }{
		{label: "default:web", want: "web"},
		{fallback: "shop", label: "web", want: "shop:web"},
		{fallback: "blog", label: "shop:web", want: "shop:web"},
		{fallback: "blog", label: "web", key: `namespace = "shop"`, want: "shop:web"},
		{fallback: "blog", label: "web", key: `namespace = "default"`, want: "web"},
		{label: "blog:web", key: `namespace = "shop"`, problem: `f.hcl:3:13: namespace "shop" conflicts`},
		{label: "web", key: `namespace = ""`, problem: "must not be empty"},
		{label: "web", key: `namespace = "a:b"`, problem: "must contain only"},
		{label: "shop:ns", problem: "is reserved"},
		{label: "shop:web", key: `args = ["${CUBE_NOPE}"]`, problem: "f.hcl:3:"},
	} {
		source := fmt.Appendf(nil, "task %q {\nimage = \"x\"\n%s\n}\n", c.label, c.key)
		f, err := ParseSubmission(api.Submission{Namespace: c.fallback, Source: string(source), FileName: "f.hcl"})
		if err != nil {
			if c.problem == "" || !strings.Contains(err.Error(), c.problem) {
				t.Errorf("%+v: %v", c, err)
			}
		} else if j := f.Jobs[0]; j.Name != c.want || !j.Bare() {
			t.Errorf("%+v: got job %s with task %s", c, j.Name, j.Tasks[0].Name)
		}
	}
}
