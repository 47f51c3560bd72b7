package wording

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"cube/api/reason"
)

// TestEveryCodeHasOneText reads the codes from the source of package reason, so that it notices new codes without text.
func TestEveryCodeHasOneText(t *testing.T) {
	texts := map[reason.Code]int{}
	for _, set := range templates() {
		for kind := range set {
			texts[kind.Code()]++
		}
	}
	for _, set := range phrases() {
		for kind := range set {
			texts[kind.Code()]++
		}
	}
	codes := constants(t, "../reason", "")
	for name, code := range codes {
		if n := texts[reason.Code(code)]; n != 1 {
			t.Errorf("%s (%q) has %d texts, want 1", name, code, n)
		}
	}
	if len(codes) != len(texts) {
		t.Errorf("found %d codes for %d texts", len(codes), len(texts))
	}
}

func TestTemplatesOnlyUseDeclaredArguments(t *testing.T) {
	placeholder := regexp.MustCompile(`\{(\d+)\}`)
	for _, set := range templates() {
		for kind, template := range set {
			declared := reflect.ValueOf(kind).MethodByName("New").Type().NumIn()
			for _, m := range placeholder.FindAllStringSubmatch(template, -1) {
				if n, _ := strconv.Atoi(m[1]); n < 1 || n > declared {
					t.Errorf("%s has %d arguments, but its text uses %s", kind, declared, m[0])
				}
			}
		}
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
			value := v.Values[0]
			if conversion, ok := value.(*ast.CallExpr); ok && len(conversion.Args) == 1 {
				value = conversion.Args[0]
			}
			if text, ok := value.(*ast.BasicLit); ok && text.Kind == token.STRING {
				out[v.Names[0].Name], err = strconv.Unquote(text.Value)
				if err != nil {
					t.Fatal(err)
				}
			}
			return true
		})
	}
	return out
}
