package command

import (
	"context"
	"fmt"

	"cube/api"
	"cube/command/cli"
)

func newAuditVerify(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	var exitCode cli.ExitCode // set by fetch
	fetch := func(ctx context.Context, _ *cli.Session, c api.Cluster, _ []string) (*api.AuditVerification, error) {
		v, err := c.VerifyAudit(ctx)
		if err != nil {
			return v, err
		}
		exitCode = auditExitCode(v)
		return v, nil
	}
	verify := cli.ReadAndShow(&read, "verifying the audit log", fetch, printAuditVerification)
	return &cli.Command{
		Meta: m, Name: "audit verify",
		Synopsis: "Check the audit log for tampering",
		Description: `
Checks the audit files on every server against the hash in the cluster's state, and reports the first entry that was
modified, removed or added.

The exit code is 0 if all copies are intact, 2 if a copy is damaged, and 1 if a server could not be checked.`,
		Example: "$ cube audit verify",
		Flags:   read.DeclareData,
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			if err := verify(ctx, s, args); err != nil {
				return err
			}
			return exitCode
		},
	}
}

func auditExitCode(v *api.AuditVerification) (code cli.ExitCode) {
	for _, c := range v.Servers {
		if c.Status == api.AuditDamaged {
			return cli.ExitNo
		}
		if c.Status != api.AuditIntact {
			code = cli.ExitError
		}
	}
	return code
}

func printAuditVerification(s *cli.Session, _ cli.Format, v *api.AuditVerification) {
	for _, c := range v.Servers {
		line := c.Server + ": " + string(c.Status)
		if c.Problem != "" {
			line += ": " + c.Problem
		}
		s.Print(cli.Printable(line) + "\n")
	}
	if v.Head.Seq == 0 {
		s.Print("The audit log is empty\n")
		return
	}
	s.Print(fmt.Sprintf("Last entry: %d (hash %s)\n", v.Head.Seq, cli.Printable(v.Head.Hash)))
}
