package command

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"cube/agent/server/operations/doctor"
	"cube/api"
)

// diagnosedCluster returns a fixed report.
type diagnosedCluster struct {
	api.Cluster
	report api.DoctorReport
}

func (c *diagnosedCluster) Diagnose(_ context.Context, r api.DoctorRequest) (*api.DoctorReport, error) {
	return &c.report, doctor.CheckNames(r.Ignore)
}

func TestOperatorDoctor(t *testing.T) {
	c := &diagnosedCluster{report: api.DoctorReport{Checks: 30, Servers: 3, Nodes: 7}}
	p := newTerminal(t, c)
	p.cube(0, "operator", "doctor", "-ignore", "memory,clock")
	p.shows("Ran 30 checks on 3 servers and 7 nodes: no problems found\n")
	p.cube(255, "operator", "doctor", "-ignore", "memory,dsik")
	p.complains(`unknown check "dsik": must be one of autostart, `)

	many := api.Problem{Kind: "disk", Severity: api.SeverityWarning, Summary: "Full", Reason: "Bad.", Hint: "Clean."}
	for i := range 7 {
		many.Subjects = append(many.Subjects, api.ProblemSubject{Name: fmt.Sprint("n", i), Detail: "\x1b[2J"})
	}
	c.report.Findings = []api.Problem{many}
	p.fresh()
	p.cube(1, "operator", "doctor")
	p.shows("Warning: Full [disk]\n  n0: \\x1b[2J\n",
		"  and 2 more (use -verbose to list them)\n  Bad.\n  Fix: Clean.\n")
	if strings.Contains(p.stdout.String(), "n6") {
		t.Errorf("all subjects are listed:\n%s", p.stdout.String())
	}

	c.report.Findings = append(c.report.Findings, api.Problem{Kind: "node", Severity: api.SeverityError,
		Summary: "Down", Subjects: []api.ProblemSubject{{Name: "a", Hint: "Start a."}, {Name: "b", Hint: "Start b."}}})
	p.cube(2, "operator", "doctor", "-verbose")
	p.shows("n6", "Error: Down [node]\n  a\n    Fix: Start a.\n  b\n    Fix: Start b.\n\n", "1 error, 1 warning\n")
	p.cube(2, "operator", "doctor", "-json")
	p.shows(`"Kind": "node"`)
}
