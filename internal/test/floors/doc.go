// Package floors enforces structural rules for the codebase: allowed imports, restrictions on pure packages, and size
// limits for functions and lines. Each rule documents its rationale.
package floors
