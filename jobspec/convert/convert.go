// Package convert turns Compose files and Nomad jobs into task files.
//
// It does no I/O, and its cost is limited, like that of package jobspec. It does not read files that the source refers
// to, and does not call functions in the source. The result is always a valid task file.
package convert

import "fmt"

// Options contains information that is missing in the source.
type Options struct {
	FileName string // for findings, and for the comment at the top of the result
	// Name is the name of the job if a Compose file does not set one. Compose uses the directory name.
	Name string
	// CoreMHz is how many MHz of a Nomad job make one core. The default is DefaultCoreMHz.
	CoreMHz int
}

// Result is a task file, with findings about what could not be converted.
type Result struct {
	HCL      []byte    `json:"-"` // formatted like jobspec.Format
	Findings []Finding // in the order of the source
}

// Limits of a conversion, in addition to those of a task file.
const (
	maxRounds     = 200    // attempts to remove what Cube rejects
	maxNodes      = 50_000 // values in a Compose file; an alias counts each time it is used
	maxReferences = 200    // references to variables in one string
	maxDepth      = 64     // levels of nested values
)

// conversion is the state of converting one file.
type conversion struct {
	Options
	draft    *node
	findings []Finding
	unlisted int // findings beyond maxFindings
}

func newConversion(o Options) conversion {
	c := conversion{Options: o, draft: &node{isBlock: true}}
	c.draft.note("Converted from " + o.FileName + ". Comments mark what you have to decide.")
	return c
}

// finish writes the task file. The values are for variables without a default.
func (c *conversion) finish(values map[string]string) (*Result, error) {
	hcl, err := c.renderValid(values)
	if err != nil {
		return nil, err
	}
	c.findings = mergeFindings(c.findings)
	if c.unlisted > 0 {
		c.findings = append(c.findings, Finding{File: c.FileName, Line: 1, What: "file",
			Why: fmt.Sprintf("%d more findings are not listed", c.unlisted)})
	}
	return &Result{HCL: hcl, Findings: c.findings}, nil
}
