package wording

import (
	"strings"
	"testing"

	"cube/api"
)

func TestAnExactHostThatHidesARestrictionGetsAWarning(t *testing.T) {
	for open, warns := range map[string]bool{
		"a.shop.test":                   true,
		"a.shop.test a.shop.test/admin": false, // opened on purpose
		"a.shop.test/blog":              false,
		"*.shop.test shop.test":         false,
	} {
		task := &api.Task{Routes: []api.Route{{Host: "*.shop.test", Path: "/admin", From: []string{"10.0.0.0/8"}}}}
		for pattern := range strings.FieldsSeq(open) {
			task.Routes = append(task.Routes, api.NewRoute(pattern))
		}
		got := strings.Join(LostRestrictions(nil, &api.Job{Tasks: []*api.Task{task}}), "\n")
		if warns && !strings.HasPrefix(got, "a.shop.test/admin lacks") || !warns && got != "" {
			t.Errorf("with the open routes %s, the warnings are %q", open, got)
		}
	}
}
