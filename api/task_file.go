package api

import "context"

// TaskFiles is the API used by task file editors. Its methods accept any valid HCL, even if it is not a valid task
// file. They don't read the cluster's state.
type TaskFiles interface {
	FormatFile(ctx context.Context, f TaskFile) (*TaskFile, error)
	FileVariables(ctx context.Context, f TaskFile) ([]Variable, error)
}

// TaskFile is the text of a task file.
type TaskFile struct {
	Source   string // the text of the file
	FileName string `json:",omitempty"` // only used in errors
}

// Variable is a variable declared in a task file.
type Variable struct {
	Name        string
	Description string `json:",omitempty"`
	Type        string // human-readable, such as "a list of strings"
	Default     string `json:",omitempty"` // as written in the file; "" if the variable needs a value
	Sensitive   bool   `json:",omitempty"`
	// Line and Column are the position of the name. Errors in the variable's value are reported at this position.
	Line, Column int
}
