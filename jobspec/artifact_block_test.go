package jobspec

import (
	"strings"
	"testing"

	"cube/api"
)

func TestInvalidArtifacts(t *testing.T) {
	const local = "artifact \"a\" { source = \"a\" }\n"
	for body, want := range map[string]string{
		`artifact "../a" { source = "a" }`:                              "must be a file name",
		`artifact ".." { source = "a" }`:                                "must be a file name",
		`artifact "a" {}`:                                               "source is required",
		`artifact "a" { source = "https://example.com/a" }`:             "requires sha256",
		`artifact "a" { source = "file:///etc/shadow" }`:                "valid http://",
		`artifact "a" { source = "https://u:p@example.com" }`:           "must not contain a login",
		"artifact \"a\" {\nsource = \"http://a\"\nsha256 = \"../x\"\n}": "64 hexadecimal digits",
		"artifact \"a\" {\nsource = \"a\"\nsha256 = \"00\"\n}":          "only for URLs",
		local + local: `"a"`,
		local + `ephemeral_disk { destination = "/artifacts/x" }`: "choose another destination",
		local + "driver = \"raw_exec\"\nuser = \"nobody\"":        "remove user",
	} {
		source := "task \"web\" {\nimage = \"web\"\n" + body + "\n}\n"
		if strings.Contains(body, "raw_exec") {
			source = strings.Replace(source, "image", "command", 1)
		}
		_, err := ParseSubmission(api.Submission{FileName: "web.hcl", Source: source})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", body, err, want)
		}
	}
}
