package floors

import (
	"fmt"
	"go/ast"
	"go/token"
	"path"
	"slices"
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
			t.Errorf("%q no longer needs an exception: delete it from %s in internal/floors/size_test.go", name, list)
		}
	}
}

const notYet = "not cleaned up yet"

const maxDecisions = 20

var complexFunctions = exceptions{
	"api validateProgram":      notYet,
	"client/driver/docker set": "one case for each option",
	"fsm dispatch":             "one case for each kind of command",
	"jobspec/convert words":    notYet,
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

// TestColumns finds lines that are too long to read at a glance. A tab counts as 4 columns. Raw strings that span
// several lines are exempt, because their text may need a fixed form.
func TestColumns(t *testing.T) {
	for _, s := range tree(t) {
		for _, n := range wideLines(s) {
			t.Errorf("%s:%d: break this line: it is longer than %d columns (a tab counts as 4)", s.path, n, maxColumns)
		}
	}
}

// wideLines returns the numbers of the lines that are too long.
func wideLines(s source) (wide []int) {
	n := 0
	for line := range strings.Lines(s.text) {
		n++
		line = strings.TrimSuffix(line, "\n")
		if len(line) > maxColumns/4 && utf8.RuneCountInString(line)+3*strings.Count(line, "\t") > maxColumns {
			wide = append(wide, n)
		}
	}
	if wide == nil {
		return nil
	}
	ast.Inspect(s.file, func(node ast.Node) bool {
		if text, ok := node.(*ast.BasicLit); ok && text.Kind == token.STRING {
			first, last := s.line(text), s.fset.Position(text.End()).Line
			wide = slices.DeleteFunc(wide, func(n int) bool { return first < last && first <= n && n <= last })
		}
		return true
	})
	return wide
}

var smallPackages = exceptions{
	"agent/server/auditlog":   "stores the audit log in a file format of its own",
	"agent/server/routing":    "is the server's side of the protocol for following services",
	"api/doctor":              "must stay pure, which TestPurePackages can only check for a package",
	"client/check":            "speaks HTTP, TCP and gRPC to instances",
	"client/volume":           "stores volumes in a file format of its own",
	"internal/bench/failover": "is a scenario, and each has its own package",
	"internal/bench/load":     "acts as the users of a cluster, which package scale builds",
	"scheduler/whatif":        "answers questions about changes that nobody has made, on copies",
	"internal/bench/packing":  "is a scenario, and each has its own package",
}

// TestPackages finds packages that should be merged into their only importer. To stand alone, a package must have two
// importers, wrap an external dependency, or implement its own protocol and be listed as an exception.
func TestPackages(t *testing.T) {
	imports, importers, testers := map[string][]string{}, map[string][]string{}, map[string][]string{}
	reason := map[string]bool{} // packages that do not need two importers
	for _, s := range tree(t) {
		if _, ok := imports[s.pkg]; !ok {
			imports[s.pkg] = nil
		}
		reason[s.pkg] = reason[s.pkg] || s.file.Name.Name == "main"
		for _, imported := range s.imports {
			ours, ok := strings.CutPrefix(imported, "cube/")
			switch {
			case s.test && ok && ours != s.pkg:
				testers[ours] = append(testers[ours], s.pkg)
			case s.test:
			case ok:
				imports[s.pkg] = append(imports[s.pkg], ours)
				importers[ours] = append(importers[ours], s.pkg)
			case strings.Contains(strings.Split(imported, "/")[0], ".") && !isCommon(imported):
				reason[s.pkg] = true
			}
		}
	}
	product := map[string]bool{}
	for queue := []string{"."}; len(queue) > 0; queue = queue[1:] {
		if !product[queue[0]] {
			product[queue[0]] = true
			queue = append(queue, imports[queue[0]]...)
		}
	}
	problems := map[string]string{}
	for pkg := range imports {
		users := importers[pkg]
		if !product[pkg] {
			users = append(users, testers[pkg]...) // test packages are only used by tests
		}
		slices.Sort(users)
		if users = slices.Compact(users); len(users) == 1 && !reason[pkg] {
			problems[pkg] = fmt.Sprintf("only %s imports package %s: make it a file there (%s.go), "+
				"or add it to smallPackages in internal/floors/size_test.go with a reason",
				users[0], pkg, path.Base(pkg))
		}
	}
	smallPackages.check(t, "smallPackages", problems)
}

// isCommon reports whether a dependency is too common for a single package to wrap it.
func isCommon(imported string) bool {
	return strings.HasPrefix(imported, "golang.org/x/sync") || imported == "github.com/hashicorp/go-hclog"
}
