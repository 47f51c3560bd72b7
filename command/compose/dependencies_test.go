package compose

import (
	"fmt"
	"strings"
	"testing"
)

// ladder returns a project in which each service depends on the two before it. It has about 1.6^n paths.
func ladder(n int) string {
	var text strings.Builder
	text.WriteString("-- compose.yaml --\nservices:\n  s0: {image: x}\n  s1: {image: x}\n")
	for i := 2; i < n; i++ {
		fmt.Fprintf(&text, "  s%d: {image: x, depends_on: [s%d, s%d]}\n", i, i-1, i-2)
	}
	return text.String()
}

func TestDependenciesAreNotWalkedPathByPath(t *testing.T) {
	enter(t, ladder(80))
	job, err := translate(t)
	if err != nil {
		t.Fatal(err)
	}
	if got := strings.Count(string(job.HCL), "depends_on"); got != 2*78 {
		t.Errorf("got %d dependencies", got)
	}
}

func TestBadDependencies(t *testing.T) {
	for services, want := range map[string]string{
		"a: {image: x, depends_on: [b]}":                                                     `undefined service "b"`,
		"a: {image: x, depends_on: [b]}, b: {image: x, profiles: [p]}":                       "whose profile is off",
		"a: {image: x, depends_on: [b]}, b: {image: x, depends_on: [a]}":                     "circular dependency: a -> b -> a",
		"a: {image: x, depends_on: [a]}":                                                     "services.a.depends_on",
		"a: {image: x, volumes: [/a], volumes_from: [b]}, b: {image: x, volumes_from: [a]}":  "circular dependency",
		"a: {image: x, network_mode: 'service:b'}, b: {image: x, network_mode: 'service:a'}": "services.",
	} {
		enter(t, "-- compose.yaml --\nservices: {"+services+"}")
		if _, err := translate(t); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s\ngot %v, want %q", services, err, want)
		}
	}
}

func TestHugeProjectsGetOneLine(t *testing.T) {
	repeat := func(format string, n int) string {
		var text strings.Builder
		for i := range n {
			fmt.Fprintf(&text, format, i)
		}
		return text.String()
	}
	for want, services := range map[string]string{
		"more than 2000 services": repeat("s%d: {image: x}, ", 2001),
		"at most 2000 mounts":     "a: {image: x, volumes: [" + repeat("./%d:/%[1]d, ", 2001) + "]}",
		"at most 1000 variables":  "a: {image: x, env_file: a.env}}\n-- a.env --\n" + repeat("V%d=1\n", 1001) + "#",
	} {
		enter(t, "-- compose.yaml --\nservices: {"+services+"}")
		_, err := translate(t)
		if got := fmt.Sprint(err); !strings.Contains(got, want) || strings.Contains(got, "\n") {
			t.Errorf("got %.300q, want %q", got, want)
		}
	}
}
