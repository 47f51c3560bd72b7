package convert

import (
	"cmp"

	"github.com/hashicorp/hcl/v2/hclsyntax"

	"cube/api"
	"cube/jobspec"
)

// nomad holds the state for converting a Nomad job file.
type nomad struct {
	conversion
	src          []byte
	job          *node
	name         string // name of the Nomad job
	tasks        nameSet
	everyNode    bool              // true for system and sysbatch jobs, which have no count
	values       map[string]string // dummy values for required variables, used for validation
	meta         []string          // meta keys of a parameterized job
	hasChildJobs bool              // true for periodic and parameterized jobs

	// hasArtifacts is set while reading the values that moveArtifactPaths will go over.
	hasArtifacts bool
}

// Nomad converts a Nomad job to a Cube job with the same tasks. Cube has no groups, so each task inherits its group's
// settings. Variables and locals are preserved unless they call functions that Cube does not support. If the file
// cannot be converted, an error with CodeInvalid is returned.
func Nomad(src []byte, o Options) (*Result, error) {
	body, err := jobspec.Syntax(src, o.FileName)
	if err != nil {
		return nil, err
	}
	o.CoreMHz = cmp.Or(o.CoreMHz, DefaultCoreMHz)
	n := &nomad{conversion: newConversion(o), src: src, tasks: nameSet{}, values: map[string]string{}}
	var job *hclsyntax.Block
	for _, b := range body.Blocks {
		switch {
		case b.Type == "variable":
			n.readVariable(b)
		case b.Type == "variables":
			n.readVariables(b)
		case b.Type == "locals":
			n.readLocals(b)
		case b.Type == "job" && job == nil:
			job = b
		case b.Type == "job":
			n.drop(line(b), "job", "only the first job in the file is converted", "")
		default:
			n.drop(line(b), b.Type, "unknown block", "")
		}
	}
	if job == nil || len(job.Labels) != 1 {
		return nil, api.Errorf(api.CodeInvalid, "%s: not a Nomad job: the file has no job \"name\" { ... }", o.FileName)
	}
	n.readJob(job)
	result, err := n.finish(n.values)
	if err != nil || !n.hasChildJobs {
		return result, err
	}
	if n.job.find("periodic") == nil && n.job.find("parameterized") == nil {
		result.Findings = mergeFindings(append(result.Findings, Finding{File: n.FileName, Line: line(job), What: "job",
			Why: "the schedule was not converted, so the job runs as soon as it is submitted"}))
	}
	return result, nil
}
