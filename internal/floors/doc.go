// Package floors enforces structural rules for the codebase: allowed imports, restrictions on pure packages, and size
// limits for functions, lines and packages. Each rule documents its rationale.
package floors
