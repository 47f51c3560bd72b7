package floors

import (
	"go/ast"
	"go/token"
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
