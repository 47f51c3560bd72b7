package rest

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestRoutesAreComplete(t *testing.T) {
	seen := map[string]bool{}
	for _, r := range Routes() {
		if seen[r.Pattern] {
			t.Errorf("%s is declared twice", r.Pattern)
		}
		seen[r.Pattern] = true
		if _, typed := r.handler.(typedHandler); r.summary == "" || !typed && r.signature == nil {
			t.Fatalf("%s needs a summary and a signature for the OpenAPI document", r.Pattern)
		}
		if r.forwarding != 0 && r.parameter() != "" {
			t.Errorf("%s has a parameter, so it can't set forwarding", r.Pattern)
		}
	}
	if _, err := json.Marshal(openAPIDocument()); err != nil {
		t.Error(err)
	}
}

// TestClientUsesServedRoutes checks every path that the Go client spells out.
func TestClientUsesServedRoutes(t *testing.T) {
	served := map[string]bool{PathLocalAgent: true}
	for _, r := range Routes() {
		_, path, _ := strings.Cut(r.Pattern, " ")
		served[path] = true
		served[r.Pattern] = true
	}
	files, err := filepath.Glob("../../api/rest/*.go")
	if err != nil || len(files) == 0 {
		t.Fatalf("found no source files: %v", err)
	}
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range regexp.MustCompile(`"(([A-Z]+ )?/v1/[^"? ]*)`).FindAllSubmatch(source, -1) {
			if !served[string(m[1])] {
				t.Errorf("%s uses %s, which is not a route", file, m[1])
			}
		}
	}
}
