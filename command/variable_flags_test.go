package command

import (
	"testing"

	"cube/api"
)

// The command at the end of a plan repeats the variables, except sensitive ones.
func TestPlanRepeatsItsVariables(t *testing.T) {
	v := variableFlags{values: keyValues{"tag": "1.2", "title": "it's $HOME", "key": "hunter2"},
		files: stringList{"eu west.vars"}}
	got := v.repeatFlags(api.Submission{Source: "variable \"tag\" {}\nvariable \"title\" {}\nvariable \"key\" {\n  sensitive = true\n}\n"})
	if want := ` -var-file 'eu west.vars' -var tag=1.2 -var 'title=it'\''s $HOME'`; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
