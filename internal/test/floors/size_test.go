package floors

import (
	"fmt"
	"go/ast"
	"go/token"
	"math"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"
)

// exceptions maps each name that is exempt from a rule to a justification. An exception that is no longer needed fails
// the test, so the lists can only get shorter.
type exceptions map[string]string

// check reports everything that breaks a rule and is not an exception. problems maps names to descriptions of the
// problem and its solution.
func (e exceptions) check(t *testing.T, list string, problems map[string]string) {
	t.Helper()
	for name, problem := range problems {
		if _, ok := e[name]; !ok {
			t.Error(problem)
		}
	}
	for name := range e {
		if _, ok := problems[name]; !ok {
			t.Errorf("%q no longer needs an exception: delete it from %s in internal/test/floors/size_test.go", name, list)
		}
	}
}

const maxDecisions = 20

var complexFunctions = exceptions{
	"client/driver/docker set": "one case for each option",
}

// TestDecisions finds functions that are hard to follow. Tests are exempt because most of their branches are
// assertions.
func TestDecisions(t *testing.T) {
	problems := map[string]string{}
	for _, s := range tree(t) {
		for _, d := range s.file.Decls {
			f, ok := d.(*ast.FuncDecl)
			if !ok || s.test {
				continue
			}
			if n := decisions(f); n > maxDecisions {
				problems[s.pkg+" "+f.Name.Name] = fmt.Sprintf("%s:%d: split %s: it has %d decision points "+
					"(if, for, case, &&, ||), and the limit is %d", s.path, s.line(f), f.Name.Name, n, maxDecisions)
			}
		}
	}
	complexFunctions.check(t, "complexFunctions", problems)
}

func decisions(f *ast.FuncDecl) (n int) {
	ast.Inspect(f, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.IfStmt, *ast.ForStmt, *ast.RangeStmt:
			n++
		case *ast.CaseClause:
			if node.List != nil { // not the default case
				n++
			}
		case *ast.CommClause:
			if node.Comm != nil {
				n++
			}
		case *ast.BinaryExpr:
			if node.Op == token.LAND || node.Op == token.LOR {
				n++
			}
		}
		return true
	})
	return n
}

const maxColumns = 120

// TestColumns finds lines that are too long to read at a glance. A tab counts as 4 columns. A message doesn't count, so
// that it can stay in one piece. Raw strings that span several lines are exempt, because their text may need a fixed
// form.
func TestColumns(t *testing.T) {
	for _, s := range tree(t) {
		for _, n := range wideLines(s) {
			t.Errorf("%s:%d: break this line: it is longer than %d columns (a tab counts as 4)", s.path, n, maxColumns)
		}
	}
}

// wideLines returns the numbers of the lines that are too long.
func wideLines(s source) (wide []int) {
	exempt := map[int]int{} // columns, by line
	for node := range ast.Preorder(s.file) {
		text, ok := node.(*ast.BasicLit)
		if !ok {
			continue
		}
		first, last := s.line(text), s.fset.Position(text.End()).Line
		for n := first; first < last && n <= last; n++ {
			exempt[n] = math.MaxInt
		}
		if isMessage(text.Value) {
			exempt[first] = max(exempt[first], utf8.RuneCountInString(text.Value))
		}
	}
	for i, line := range strings.Split(s.text, "\n") {
		if utf8.RuneCountInString(line)+3*strings.Count(line, "\t")-exempt[i+1] > maxColumns {
			wide = append(wide, i+1)
		}
	}
	return wide
}

// isMessage reports whether a string literal has at least four words.
func isMessage(literal string) bool { return strings.Count(literal, " ") >= 3 }

// TestMessagesAreWhole finds text that continues on the next line, where a search for it fails.
func TestMessagesAreWhole(t *testing.T) {
	split := regexp.MustCompile(`\S ["\x60] ?\+\n\s*["\x60]`)
	for _, s := range tree(t) {
		if s.test {
			continue
		}
		for _, at := range split.FindAllStringIndex(s.text, -1) {
			t.Errorf("%s:%d: keep this text on one line, however long", s.path, 1+strings.Count(s.text[:at[0]], "\n"))
		}
	}
}
