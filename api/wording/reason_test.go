package wording

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"cube/api/reason"
)

// TestEveryCodeHasOneText reads the codes from the source of package api, so that it notices new codes without text.
func TestEveryCodeHasOneText(t *testing.T) {
	found := 0
	for name, code := range constants(t, "../reason", "") {
		found++
		texts := 0
		for _, set := range []map[reason.Code]string{instanceTexts, schedulerTexts, clusterTexts, certificateTexts,
			oneOffTexts, rejectionTexts} {
			if _, ok := set[reason.Code(code)]; ok {
				texts++
			}
		}
		for _, set := range []map[reason.Code]func(arguments) string{instancePhrases, schedulerPhrases,
			clusterPhrases} {
			if _, ok := set[reason.Code(code)]; ok {
				texts++
			}
		}
		if texts != 1 {
			t.Errorf("%s (%q) has %d texts, want 1", name, code, texts)
		}
	}
	if found < 100 {
		t.Errorf("found only %d codes", found)
	}
}

func TestEveryCauseHasText(t *testing.T) {
	found := 0
	for name, cause := range constants(t, "..", "Cause") {
		found++
		if text := Cause(cause); text == cause || text == "" {
			t.Errorf("%s (%q) has no text", name, cause)
		}
	}
	if found < 15 {
		t.Errorf("found only %d causes", found)
	}
	if got := Cause("of-a-newer-server"); got != "of-a-newer-server" {
		t.Errorf("an unknown cause is %q", got)
	}
}

// constants returns the string constants in a directory that start with the prefix, by name.
func constants(t *testing.T, dir, prefix string) map[string]string {
	files, err := filepath.Glob(dir + "/*.go")
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]string{}
	for _, file := range files {
		parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(parsed, func(n ast.Node) bool {
			v, ok := n.(*ast.ValueSpec)
			if !ok || len(v.Values) != 1 || !strings.HasPrefix(v.Names[0].Name, prefix) {
				return true
			}
			if text, ok := v.Values[0].(*ast.BasicLit); ok && text.Kind == token.STRING {
				if out[v.Names[0].Name], err = strconv.Unquote(text.Value); err != nil {
					t.Fatal(err)
				}
			}
			return true
		})
	}
	return out
}
