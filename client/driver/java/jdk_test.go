package java

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestFindJDKs(t *testing.T) {
	dir, _ := filepath.EvalSymlinks(t.TempDir())
	for name, version := range map[string]string{"a": "1.8.0_412", "b": "21", "c": "21.0.3", "d": "26-ea", "e": "x",
		"removed": "17"} {
		home := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(home+"/bin", 0o755), os.WriteFile(home+"/bin/java", nil, 0o755),
			os.WriteFile(home+"/release", fmt.Appendf(nil, "JAVA_VERSION=%q\n", version), 0o644),
			os.RemoveAll(dir+"/removed/bin")); err != nil {
			t.Fatal(err)
		}
	}
	want := []jdk{{dir + "/d", 26}, {dir + "/b", 21}, {dir + "/a", 8}}
	if got := findJDKs(append(glob(dir+"/*"), "")); !slices.Equal(got, want) {
		t.Errorf("found %v, want %v", got, want)
	}
}
