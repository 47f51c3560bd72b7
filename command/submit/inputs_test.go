package submit

import (
	"testing"

	"cube/api"
	"cube/command/cli"
)

// The command at the end of a plan repeats the variables, except sensitive ones.
func TestPlanRepeatsItsVariables(t *testing.T) {
	v := Inputs{values: cli.KeyValues{"tag": "1.2", "title": "it's $HOME", "key": "hunter2"},
		varFiles: cli.StringList{"eu west.vars"}}
	got := v.repeatFlags(api.Submission{Source: "variable \"tag\" {}\nvariable \"title\" {}\nvariable \"key\" {\n  sensitive = true\n}\n"})
	if want := ` -var-file 'eu west.vars' -var tag=1.2 -var 'title=it'\''s $HOME'`; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
