package floors

import (
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strings"
	"testing"
)

// TestParentheses finds conditions that a reader can only understand by knowing that && binds tighter than ||.
func TestParentheses(t *testing.T) {
	for _, s := range tree(t) {
		for node := range ast.Preorder(s.file) {
			or, ok := node.(*ast.BinaryExpr)
			if !ok || or.Op != token.LOR {
				continue
			}
			for _, operand := range []ast.Expr{or.X, or.Y} {
				if and, ok := operand.(*ast.BinaryExpr); ok && and.Op == token.LAND {
					t.Errorf("%s:%d: && meets ||: add parentheses, or give the parts names", s.path, s.line(and))
				}
			}
		}
	}
}

// TestPlainStatements finds three idioms that save a line, and hide a step from the reader.
func TestPlainStatements(t *testing.T) {
	for _, s := range tree(t) {
		for node := range ast.Preorder(s.file) {
			if advice := denseIdiom(node); advice != "" {
				t.Errorf("%s:%d: %s", s.path, s.line(node), advice)
			}
		}
	}
}

func TestDenseIdiom(t *testing.T) {
	for code, dense := range map[string]bool{
		"if err := f(); err != nil {}":            false,
		"if err = f(); err != nil {}":             true,
		"if a {} else if n++; n > 1 {}":           true,
		"if wait(); done {}":                      true,
		"switch n := f(); n { case 1: g() }":      false,
		"switch n = f(); n { case 1: g() }":       true,
		"switch n := f(); { case n > 1: g() }":    true,
		"switch { case a: f(); case b: g() }":     false,
		"switch { case a: ; case b: g() }":        true,
		"switch { case a: break; case b: g() }":   true,
		"switch n { case 1: ; default: fail(n) }": false,
	} {
		function, err := parser.ParseExpr("func() {" + strings.ReplaceAll(code, ": ;", ":\n") + "}")
		if err != nil {
			t.Fatal(err)
		}
		found := false
		for node := range ast.Preorder(function) {
			found = found || denseIdiom(node) != ""
		}
		if found != dense {
			t.Errorf("%s: found a dense idiom: %v, want %v", code, found, dense)
		}
	}
}

// denseIdiom says how to rewrite a statement, or returns "" if it is plain.
func denseIdiom(node ast.Node) (advice string) {
	const moveOut = "the header stores a value or calls for an effect: move that to the line before"
	switch node := node.(type) {
	case *ast.IfStmt:
		if hasEffect(node.Init) {
			return moveOut
		}
	case *ast.SwitchStmt:
		if hasEffect(node.Init) {
			return moveOut
		}
		if node.Tag != nil {
			return "" // An empty case can list the values that need nothing.
		}
		if node.Init != nil {
			return "switch x := ...; {: declare the variable on the line before"
		}
		if slices.ContainsFunc(node.Body.List, isEmptyCase) {
			return "an empty case guards the cases after it: return or continue early, or use an if"
		}
	}
	return ""
}

// hasEffect reports whether the statement in a header does anything but declare variables.
func hasEffect(header ast.Stmt) bool {
	if assignment, ok := header.(*ast.AssignStmt); ok {
		return assignment.Tok != token.DEFINE
	}
	return header != nil
}

// isEmptyCase reports whether a case has no statements, or only leaves the switch.
func isEmptyCase(clause ast.Stmt) bool {
	c := clause.(*ast.CaseClause)
	if c.List == nil { // the default case
		return false
	}
	if len(c.Body) == 0 {
		return true
	}
	branch, ok := c.Body[0].(*ast.BranchStmt)
	return ok && branch.Tok == token.BREAK && branch.Label == nil
}
