package resticversion

import (
	"strings"
	"testing"
)

func TestCheck(t *testing.T) {
	for output, want := range map[string]string{
		"restic 0.14.0 compiled with go1.19.8 on linux/amd64\n":                "",
		"restic 0.18.1-dev (compiled manually) compiled with go1.25.1\n":       "",
		"restic 1.0.0 compiled with go1.30 on linux/arm64\n":                   "",
		"a warning\r\nrestic 0.16.4 compiled with go1.22.2 on linux/amd64\r\n": "",
		"restic 0.13.1 compiled with go1.18 on linux/amd64\n":                  "restic 0.13.1 is too old",
		"restic 0.12.1 compiled with go1.18.1 on linux/amd64\n":                "need 0.14.0 or later. Download",
		"restic 0.9.6 compiled with go1.12.12 on linux/amd64\n":                "restic 0.9.6 is too old",
		"sh: restic: not found\n":                                              "printed no version",
		"":                                                                     "printed no version",
	} {
		err := Check(output)
		if want == "" {
			if err != nil {
				t.Errorf("%q: %v", output, err)
			}
			continue
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", output, err, want)
		}
		if (Outdated(output) == "") != (want == "printed no version") {
			t.Errorf("%q: only a known version can be too old, but got %v", output, err)
		}
	}
}
