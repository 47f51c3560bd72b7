// Package convert converts Dockerfiles, Compose files and Nomad jobs to task files.
//
// Like package jobspec, it does no I/O and uses bounded time and memory. It doesn't evaluate functions. The result is
// always a valid task file.
package convert

import (
	"fmt"

	"cube/jobspec"
)

// Options configures a conversion.
type Options struct {
	FileName string // used in findings and in the header comment
	// Name is the name of the job for a Dockerfile.
	Name string
	// ReadFile reads the files beside a Dockerfile. If it is nil, there are none.
	ReadFile jobspec.ReadFunc
	// Dir is the source's directory, relative to the task file's. It is empty if they are the same.
	Dir string
	// CoreMHz is the clock speed used to convert Nomad's MHz to cores. It defaults to DefaultCoreMHz.
	CoreMHz int
}

// Result holds the generated task file and findings for anything that could not be converted.
type Result struct {
	HCL      []byte    `json:"-"` // formatted like jobspec.Format
	Findings []Finding // sorted by line
	// Outside lists the files that the task file reads outside its directory. The paths start where FileName does.
	Outside []string `json:"-"`
	// Variables has values with which the task file is valid. They are made up, or come from .env.
	Variables map[string]string `json:"-"`
	// Password names the secret that must be set before the task file can run, if there is one.
	Password string `json:"-"`
}

// maxRounds limits the number of validation passes in renderValid.
const maxRounds = 200

// conversion holds the state for converting a single file.
type conversion struct {
	Options
	draft    *node
	findings []Finding
	outside  []string // see Result.Outside
	unlisted int      // number of findings dropped after reaching maxFindings
}

func newConversion(o Options) conversion {
	c := conversion{Options: o, draft: &node{isBlock: true}}
	c.draft.note("Converted from " + o.FileName + ". Review the settings that are marked with comments.")
	return c
}

// finish renders the task file. The given map supplies dummy values for required variables, so that the file can be
// validated.
func (c *conversion) finish(values map[string]string) (*Result, error) {
	c.warnAboutSplitVolumes(c.draft)
	hcl, err := c.renderValid(values)
	if err != nil {
		return nil, err
	}
	c.findings = mergeFindings(c.findings)
	if c.unlisted > 0 {
		c.findings = append(c.findings, Finding{File: c.FileName, Line: 1, What: "file",
			Why: fmt.Sprintf("%d more findings omitted", c.unlisted)})
	}
	return &Result{HCL: hcl, Findings: c.findings, Outside: c.outside, Variables: values}, nil
}
