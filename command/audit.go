package command

import (
	"context"
	"flag"
	"fmt"
	"strconv"
	"time"

	"cube/api"
	"cube/command/cli"
)

// auditFlags holds the flags for 'cube audit'.
type auditFlags struct {
	cli.ReadFlags
	query        api.AuditQuery
	since, until string
}

func (o *auditFlags) declare(f *flag.FlagSet) {
	q := &o.query
	f.StringVar(&q.Who, "who", "", "Only show requests by this `user` or token.")
	f.StringVar(&q.Action, "action", "", "Only show this `action`, such as instance.exec, or a group such as job.")
	f.StringVar(&q.Object, "object", "", "Only show objects whose name starts with this `prefix`, such as shop:.")
	f.StringVar((*string)(&q.Result), "result", "", "Only show this `result`: ok, failed, allowed or denied.")
	f.StringVar(&o.since, "since", "", "Only show entries since this `time`, such as 1h, 15:04 or 2006-01-02.")
	f.StringVar(&o.until, "until", "", "Only show entries up to this `time`.")
	f.IntVar(&q.Limit, "limit", api.DefaultAuditLimit, "Maximum `number` of entries.")
	f.Func("after", "Only show entries after this entry `number`. Excludes denied requests.", func(s string) error {
		n, err := strconv.ParseUint(s, 10, 64)
		q.After = &n
		if err != nil {
			return fmt.Errorf("must be a non-negative integer")
		}
		return nil
	})
	f.BoolVar(&o.Verbose, "verbose", false, "Do not truncate the table.")
	o.DeclareData(f)
}

func (o *auditFlags) fetch(ctx context.Context, s *cli.Session, c api.Cluster,
	_ []string) (_ []api.AuditEntry, err error) {
	if o.since != "" {
		o.query.Since, err = cli.ParseSince(o.since, s.Now())
	}
	if o.until != "" && err == nil {
		o.query.Until, err = cli.ParseTimeFlag("-until", o.until, s.Now())
	}
	if err != nil {
		return nil, err
	}
	page, err := c.AuditEntries(ctx, o.query)
	if err != nil {
		return nil, err
	}
	for _, warning := range page.Warnings {
		fmt.Fprintf(s.Stderr, "Warning: %s\n", cli.Printable(warning))
	}
	if page.More {
		fmt.Fprintln(s.Stderr, "More entries match. To see them, use -limit, -until or -after")
	}
	return page.Entries, nil
}

func newAudit(m *cli.Meta) *cli.Command {
	var o auditFlags
	return &cli.Command{
		Meta: m, Name: "audit",
		Synopsis: "Show the audit log",
		Description: `
Shows the most recent entries of the audit log, oldest first. The log contains every change that a user requested,
every exec session, secret read and snapshot, and all denied requests.`,
		Example: `
$ cube audit -who alice -since 1h
$ cube audit -action instance.exec -object shop:
$ cube audit -result denied -json`,
		Flags: o.declare,
		Run:   cli.ReadAndShow(&o.ReadFlags, "reading the audit log", o.fetch, printAudit),
	}
}

func printAudit(s *cli.Session, f cli.Format, entries []api.AuditEntry) {
	if len(entries) == 0 {
		s.Print("No matching audit entries\n")
		return
	}
	t := cli.NewTable("Entry", "Time", "Who", "From", "Action", "Object", "Result", "Detail")
	t.Blank = "-"
	t.NoTruncate = []string{"Entry", "Time", "Action", "Result"}
	t.Optional = []string{"From", "Entry"}
	for _, e := range entries {
		number, result := strconv.FormatUint(e.Seq, 10), string(e.Result)
		if e.Result == api.AuditDenied {
			number = ""
		}
		switch {
		case e.Count > 1:
			result += fmt.Sprintf(" %d times", e.Count)
		case e.Error != "":
			result += " (" + string(e.Error) + ")"
		}
		t.Add(number, e.At.In(f.Now.Location()).Format(time.DateTime), e.Who, e.From, e.Action, e.Object, result,
			e.Detail)
	}
	s.PrintTable(f, t)
}
