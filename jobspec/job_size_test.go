package jobspec

import (
	"fmt"
	"strings"
	"testing"

	"cube/api"
)

func TestSmallFileCannotDescribeHugeJobs(t *testing.T) {
	for _, c := range []struct {
		character    string
		jobs, values int
		want         string
	}{
		{"x", 1, 15, ""},
		{"x", 1, 17, "but the limit is 1 MiB"},
		{"<", 1, 3, "but the limit is 1 MiB"},
		{"x", 5, 15, "but the limit is 4 MiB"},
	} {
		src := fmt.Sprintf("locals {\nk = %q\nbig = %q\n}\n", strings.Repeat(c.character, 1000),
			strings.Repeat("${local.k}", 64))
		for j := range c.jobs {
			src += fmt.Sprintf("task \"j%d\" {\nimage = \"a:1\"\nenv {\n", j)
			for v := range c.values {
				src += fmt.Sprintf("V%d = local.big\n", v)
			}
			src += "}\n}\n"
		}
		_, err := ParseSubmission(api.Submission{Source: src, FileName: "big.hcl"})
		if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
