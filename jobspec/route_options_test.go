package jobspec

import (
	"fmt"
	"strings"
	"testing"
)

func TestRouteOptionProblems(t *testing.T) {
	for option, want := range map[string]string{
		`password = secret("site")`:              "<nil>",
		`password = false ? secret("site") : ""`: "<nil>",
		`password = true ? secret("site") : ""`:  "<nil>",
		`password = ""`:                          "must not be empty",
		`password = "hunter2"`:                   "must be a secret",
		`password = "hunter2${secret("site")}"`:  "must be a secret",
		`password = secret("other:site")`:        "namespace",
		`from = []`:                              "must not be empty",
		`from = ["office"]`:                      "invalid network",
		`rate_limit = 10`:                        "give a unit",
		`rate_limit = "0/s"`:                     "invalid rate_limit",
		`timeout = "25h"`:                        "timeout must be",
	} {
		source := "task \"web\" {\n image = \"x\"\n port \"http\" { to = 80 }\n route \"a.test\" { " + option + " }\n}"
		_, err := Parse([]byte(source), "web.hcl", nil)
		got, _, _ := strings.Cut(fmt.Sprint(err), "\n") // The rest quotes the file.
		if !strings.Contains(got, want) || strings.Contains(got, "hunter2") {
			t.Errorf("%s: got %s, want %s", option, got, want)
		}
	}
}
