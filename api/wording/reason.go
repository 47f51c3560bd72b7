// Package wording renders the codes in reasons, events, explanations and causes as English text. Its output is for
// display only and is never parsed. The state machine and the scheduler must not import this package.
package wording

import (
	"strconv"
	"strings"
	"sync"

	"cube/api"
	"cube/api/reason"
)

// Reason formats r as a single line, such as "exit code 3; restart 2 in 10s". It returns "" if r is empty. Unknown
// codes are printed as is, along with their arguments.
func Reason(r api.Reason) string { return strings.Join(reasonTexts(r), "; ") }

// PlainReason renders r for a struct that is both stored and sent to users, such as api.Job. Only use it on a copy that
// goes into a response. The result has no codes left, and Reason returns its text unchanged.
func PlainReason(r api.Reason) api.Reason { return api.Reason(Reason(r)) }

// reasonTexts returns the text for each part of r.
func reasonTexts(r api.Reason) []string { return nestedTexts(r, reason.MaxDepth) }

func nestedTexts(r api.Reason, depth int) []string {
	if depth < 0 {
		return nil
	}
	parts := reason.Parts(r)
	texts := make([]string, len(parts))
	for i, p := range parts {
		texts[i] = partText(p, depth)
	}
	return texts
}

func partText(p reason.Part, depth int) string {
	args := make(arguments, len(p.Args))
	for i, arg := range p.Args {
		args[i] = arg
		if nested, ok := reason.As(arg); ok {
			args[i] = strings.Join(nestedTexts(nested, depth-1), "; ")
		}
	}
	if format, ok := formats()[p.Code]; ok {
		return format(args)
	}
	return strings.Join(append([]string{string(p.Code)}, args...), " ")
}

// templates returns the texts that only need their placeholders filled in.
func templates() []map[reason.Kind]string {
	return []map[reason.Kind]string{instanceTexts, schedulerTexts, clusterTexts, certificateTexts, oneOffTexts,
		rejectionTexts, downtimeTexts, nodeTexts}
}

// phrases returns the texts that depend on their arguments in other ways.
func phrases() []map[reason.Kind]func(arguments) string {
	return []map[reason.Kind]func(arguments) string{instancePhrases, schedulerPhrases, clusterPhrases, nodePhrases}
}

// formats indexes all texts by their stored code.
var formats = sync.OnceValue(func() map[reason.Code]func(arguments) string {
	all := map[reason.Code]func(arguments) string{}
	for _, texts := range templates() {
		for kind, template := range texts {
			all[kind.Code()] = func(a arguments) string { return fill(template, a) }
		}
	}
	for _, texts := range phrases() {
		for kind, format := range texts {
			all[kind.Code()] = format
		}
	}
	return all
})

// fill replaces the placeholders {1}, {2} and so on with the arguments. Other braces stay, as in a YAML map.
func fill(template string, args arguments) string {
	var b strings.Builder
	for {
		before, rest, found := strings.Cut(template, "{")
		b.WriteString(before)
		if !found {
			return b.String()
		}
		number, after, _ := strings.Cut(rest, "}")
		n, err := strconv.Atoi(number)
		if err != nil {
			b.WriteString("{")
			template = rest
			continue
		}
		b.WriteString(args.text(n))
		template = after
	}
}

// arguments holds a reason code's arguments, numbered from 1 to match the templates. Nested reasons have already been
// converted to text.
type arguments []string

// text returns argument n, or "" if it is missing.
func (a arguments) text(n int) string {
	if n < 1 || n > len(a) {
		return ""
	}
	return a[n-1]
}

// number returns argument n as an integer, or 0 if it is missing.
func (a arguments) number(n int) int {
	v, _ := strconv.Atoi(a.text(n))
	return v
}

// count formats argument n as a count followed by noun, such as "1 node" or "3 nodes".
func (a arguments) count(n int, noun string) string {
	return count(a.number(n), noun)
}
