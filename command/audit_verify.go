package command

import (
	"context"
	"fmt"

	"cube/api"
)

func newAuditVerify(m *Meta) *command {
	var read readFlags
	var code exitCode
	verify := readAndShow(&read, "verifying the audit log", func(ctx context.Context, _ *session, c api.Cluster,
		_ []string) (*api.AuditVerification, error) {
		v, err := c.VerifyAudit(ctx)
		if err == nil {
			code = auditExitCode(v)
		}
		return v, err
	}, printAuditVerification)
	return &command{
		meta: m, name: "audit verify",
		synopsis: "Check the audit log for tampering",
		description: `
Checks the audit files on every server against the hash in the cluster's state, and reports the first entry that was
modified, removed or added.

The exit code is 0 if all copies are intact, 2 if a copy is damaged, and 1 if a server could not be checked.`,
		example: "$ cube audit verify",
		flags:   read.declareData,
		run: func(ctx context.Context, s *session, args []string) error {
			if err := verify(ctx, s, args); err != nil {
				return err
			}
			return code
		},
	}
}

func auditExitCode(v *api.AuditVerification) (code exitCode) {
	for _, c := range v.Servers {
		if c.Status == api.AuditDamaged {
			return exitNo
		}
		if c.Status != api.AuditIntact {
			code = exitError
		}
	}
	return code
}

func printAuditVerification(s *session, _ format, v *api.AuditVerification) {
	for _, c := range v.Servers {
		line := c.Server + ": " + string(c.Status)
		if c.Problem != "" {
			line += ": " + c.Problem
		}
		s.print(printable(line) + "\n")
	}
	if v.Head.Seq == 0 {
		s.print("The audit log is empty\n")
		return
	}
	s.print(fmt.Sprintf("Last entry: %d (hash %s)\n", v.Head.Seq, printable(v.Head.Hash)))
}
