package rest

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var rewrite = flag.Bool("rewrite", false, "update the table of capabilities in the documentation")

const docsFile = "../../website/docs/api.md"

// TestRouteDocs checks that the documentation describes exactly the existing routes and lists their capabilities.
func TestRouteDocs(t *testing.T) {
	text, err := os.ReadFile(docsFile)
	if err != nil {
		t.Fatal(err)
	}
	var served, documented, rows []string
	for _, r := range Routes() {
		served = append(served, r.Pattern)
		needs := "`" + string(r.Capability) + "`" + map[Scope]string{ScopeCluster: " in all namespaces",
			ScopeName: " in the namespace of `{name}`", ScopeFiltered: ", filtered"}[r.Scope]
		if r.Scope == ScopeCaller {
			needs = "authentication only"
		}
		rows = append(rows, fmt.Sprintf("| %s | `%s` | %s |\n", r.Action, r.Pattern, needs))
	}
	for _, m := range regexp.MustCompile("(?m)^\\| `([A-Z]+ /v1[^`]*)`").FindAllSubmatch(text, -1) {
		documented = append(documented, string(m[1]))
	}
	slices.Sort(served)
	slices.Sort(documented)
	slices.Sort(rows)
	if diff := cmp.Diff(served, documented); diff != "" {
		t.Errorf("routes (-served +documented):\n%s", diff)
	}
	want := regexp.MustCompile("(?s)<!-- routes -->.*?<!-- end -->").ReplaceAllLiteralString(string(text),
		"<!-- routes -->\n\n| Action | Route | Requires |\n|---|---|---|\n"+strings.Join(rows, "")+"\n<!-- end -->")
	if *rewrite {
		if err := os.WriteFile(docsFile, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if want != string(text) {
		t.Errorf("%s is out of date. Run: go test ./agent/httpapi -run TestRouteDocs -rewrite", docsFile)
	}
}
