package command

import (
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"strings"
	"time"

	"github.com/charmbracelet/x/ansi"

	"cube/api"
	"cube/api/logmerge"
	"cube/command/cli"
)

// logPrinter prints log lines to standard output and notices to standard error.
type logPrinter struct {
	*cli.Session
	several    bool // the user has named more than one job or task
	follow     bool
	escape     bool // escape control characters, except color codes
	timestamps bool
	json       bool
	grep       *regexp.Regexp    // nil if the lines need no filter
	padding    int               // width of the longest instance name
	prefixes   map[string]string // by instance name
}

func (p *logPrinter) alignNames(allocs []*api.Allocation) {
	for _, a := range allocs {
		p.padding = max(p.padding, ansi.StringWidth(a.Name))
	}
}

// Line implements logmerge.Output.
func (p *logPrinter) Line(l logmerge.Line) error {
	if p.grep != nil && !logmerge.Matches(p.grep, []byte(l.Text)) {
		return nil
	}
	if p.json {
		a := l.Instance
		return json.NewEncoder(p.Stdout).Encode(api.LogEntry{Time: api.FormatLogTime(l.Time), Instance: a.Name,
			Slot: a.Slot, ID: a.ID, Node: a.NodeName, Text: l.Text})
	}
	text := l.Text
	if p.timestamps {
		text = string(api.AppendLogTime(nil, l.Time)) + text
	}
	if p.escape {
		text = cli.PrintableColors(text)
	}
	prefix, ok := p.prefixes[l.Instance.Name]
	if !ok {
		name := cli.Printable(l.Instance.Name)
		padding := strings.Repeat(" ", max(0, p.padding-ansi.StringWidth(name)))
		prefix = p.Style.Instance(l.Instance.Slot, name+padding+" | ")
		p.prefixes[l.Instance.Name] = prefix
	}
	_, err := io.WriteString(p.Stdout, prefix+text+"\n")
	return err
}

// entry prints a line that a search has found. As in grep, "--" separates the groups of a search with context.
func (p *logPrinter) entry(e api.LogEntry) error {
	if p.json {
		return json.NewEncoder(p.Stdout).Encode(e)
	}
	if hasPrinted := len(p.prefixes) > 0; hasPrinted && e.StartsGroup {
		fmt.Fprintln(p.Stdout, p.Style.Paint(cli.Faint, "--"))
	}
	at, _ := time.Parse(time.RFC3339Nano, e.Time) // The zero time stands for an unknown one.
	return p.Line(logmerge.Line{Instance: &api.Allocation{Name: e.Instance, Slot: e.Slot}, Time: at, Text: e.Text})
}

// Flush implements logmerge.Output.
func (p *logPrinter) Flush() error { return nil }

// Notify implements logmerge.Output.
func (p *logPrinter) Notify(n logmerge.Notice) {
	hint := ""
	switch n.Kind {
	case logmerge.NoticeAttached, logmerge.NoticeResumed:
		return // no notice is needed, because the log lines follow
	case logmerge.NoticeNoInstances:
		if p.follow {
			return
		}
		if p.several {
			n.Message = strings.TrimSuffix(n.Job+"/"+n.Task, "/") + ": " + n.Message
		}
	case logmerge.NoticeFailed:
		if n.Silent {
			hint = ". To wait for it, add -f"
		}
	case logmerge.NoticeLatestRun:
		hint = fmt.Sprintf(". To see all runs, run 'cube task status %s'", p.HintName(n.Job))
	case logmerge.NoticeArchived:
		hint = fmt.Sprintf(". To search, run 'cube logs %s -since 7d'", p.HintName(n.Job))
	case logmerge.NoticeGap:
		hint = fmt.Sprintf(". A search may find them: run 'cube logs %s -since 7d'", p.HintName(n.Job))
	case logmerge.NoticeLimit:
		hint = ". Use -instance to select a different instance"
	case logmerge.NoticeLost:
		hint = fmt.Sprintf(". To see its final output, run 'cube logs -alloc %s'", cli.Format{}.ID(n.ID))
	}
	fmt.Fprintln(p.Stderr, cli.Printable(n.Message)+hint)
}
