package view_test

import (
	"strings"
	"testing"

	"cube/agent/server/core/view"
	"cube/api"
)

func TestResolve(t *testing.T) {
	same := func(s string) string { return s }
	if got, err := view.Resolve("node", "ab", []string{"abc"}, same); got != "abc" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
	if got, err := view.Resolve("node", "ab", []string{"ab", "abc"}, same); got != "ab" || err != nil {
		t.Errorf("exact ID that is also a prefix: got %q, %v", got, err)
	}
	_, err := view.Resolve("node", "a", []string{"ab", "ac"}, same)
	if api.CodeOf(err) != api.CodeAmbiguous {
		t.Fatalf("got %v", err)
	}
	if !strings.Contains(err.Error(), "ab, ac") {
		t.Errorf("the error does not list the matches: %v", err)
	}
	_, err = view.Resolve("node", "x", nil, same)
	if api.CodeOf(err) != api.CodeNotFound {
		t.Fatalf("got %v", err)
	}
}
