package doctor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"cube/api"
	"cube/api/brief"
)

// maxText is the size limit for a name, detail or fix, in bytes.
const maxText = 600

// issue describes a problem, regardless of which machine or object it affects.
type issue struct {
	severity             api.Severity
	summary, reason, fix string
	job                  string // set if the issue belongs to a job
}

func warning(summary, reason, fix string) issue {
	return issue{severity: api.SeverityWarning, summary: summary, reason: reason, fix: fix}
}
func failure(summary, reason, fix string) issue {
	return issue{severity: api.SeverityError, summary: summary, reason: reason, fix: fix}
}

// urgentIf raises the issue's severity to error if the condition is true.
func (i issue) urgentIf(condition bool) issue {
	if condition {
		i.severity = api.SeverityError
	}
	return i
}

// findings collects the results of one check. Issues with the same severity and summary become a single finding.
type findings struct {
	check string
	list  []api.Problem
	index map[issue]int // position in list, by severity and summary
	each  []api.Problem // the same issues, with one problem for each subject
}

// add records that the named subject has an issue. The remaining arguments format the subject's detail.
func (f *findings) add(i issue, name, format string, args ...any) {
	key := issue{severity: i.severity, summary: i.summary}
	at, ok := f.index[key]
	if !ok {
		if f.index == nil {
			f.index = map[issue]int{}
		}
		at = len(f.list)
		f.index[key] = at
		f.list = append(f.list,
			api.Problem{Kind: f.check, Severity: i.severity, Summary: plain(i.summary), Reason: i.reason})
	}
	s := api.ProblemSubject{Name: plain(name), Detail: plain(fmt.Sprintf(format, args...)), Hint: plain(i.fix)}
	f.list[at].Subjects = append(f.list[at].Subjects, s)
	f.each = append(f.each, api.Problem{Kind: f.check, Name: s.Name, Job: i.job, Severity: i.severity,
		Summary: plain(i.summary), Reason: "Found: " + strings.TrimSuffix(s.Detail, ".") + ". " + i.reason,
		Hint: s.Hint})
}

// grouped returns the findings. If all subjects have the same fix, it is set once on the finding instead.
func (f *findings) grouped() []api.Problem {
	for i := range f.list {
		subjects := f.list[i].Subjects
		slices.SortStableFunc(subjects, func(a, b api.ProblemSubject) int { return cmp.Compare(a.Name, b.Name) })
		if slices.ContainsFunc(subjects, func(s api.ProblemSubject) bool { return s.Hint != subjects[0].Hint }) {
			continue
		}
		f.list[i].Hint = subjects[0].Hint
		for j := range subjects {
			subjects[j].Hint = ""
		}
	}
	return f.list
}

// plain shortens untrusted text and replaces unprintable characters. The CLI escapes its output, but scripts that
// print the JSON fields usually don't.
func plain(text string) string {
	return brief.Text(strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return '?'
	}, text), maxText)
}

// shellWord returns word if it is safe to paste into a shell, and the fallback otherwise.
func shellWord(word, fallback string) string {
	unsafe := func(r rune) bool {
		if r > unicode.MaxASCII {
			return true
		}
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("@._-", r)
	}
	if word == "" || word[0] == '-' || strings.ContainsFunc(word, unsafe) {
		return fallback
	}
	return word
}
