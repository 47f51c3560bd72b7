package tier

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// DependsOn tells Go's test cache that the calling package's tests build and run these programs, which are import
// paths. The cache only knows a test's imports and the files that it looks at, so it would keep an old result.
func DependsOn(t *testing.T, programs ...string) {
	t.Helper()
	const format = `{{if and .Module .Module.Main}}
		{{- println .Module.GoMod}}{{println .Dir}}{{range .EmbedFiles}}{{$.Dir}}/{{println .}}{{end}}
	{{- end}}`
	list := exec.Command("go", append([]string{"list", "-deps", "-f", format}, programs...)...)
	list.Stderr = t.Output()
	out, err := list.Output()
	if err != nil {
		t.Fatalf("list the sources of %v: %v", programs, err)
	}
	for line := range strings.Lines(string(out)) {
		f, err := os.Open(strings.TrimSuffix(line, "\n")) // A directory stands for the files in it.
		if err != nil {
			t.Fatal(err)
		}
		f.Close()
	}
}
