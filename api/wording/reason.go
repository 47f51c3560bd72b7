// Package wording turns codes into English: reasons, events, explanations and causes. Its output is for display only
// and is never parsed. The state machine and the scheduler must not import it.
package wording

import (
	"strconv"
	"strings"

	"cube/api"
)

// Reason returns a reason as one line of text, such as "exit code 3; restart 2 in 10s". It returns "" for an empty
// reason. If it does not know a code, it returns the code and its arguments.
func Reason(r api.Reason) string { return strings.Join(reasonTexts(r), "; ") }

// reasonTexts returns the text of each part of a reason.
func reasonTexts(r api.Reason) []string {
	parts := api.ReasonParts(r)
	texts := make([]string, len(parts))
	for i, p := range parts {
		texts[i] = part(p)
	}
	return texts
}

func part(p api.ReasonPart) string {
	args := make(arguments, len(p.Args))
	for i, arg := range p.Args {
		args[i] = arg
		if api.IsReason(arg) {
			args[i] = Reason(arg)
		}
	}
	if template, ok := template(p.Code); ok {
		return fill(template, args)
	}
	for _, phrases := range []map[api.ReasonCode]func(arguments) string{instancePhrases, schedulerPhrases,
		clusterPhrases} {
		if format, ok := phrases[p.Code]; ok {
			return format(args)
		}
	}
	return strings.Join(append([]string{string(p.Code)}, args...), " ")
}

// template returns the text for a code, with placeholders for the arguments.
func template(code api.ReasonCode) (string, bool) {
	for _, t := range []map[api.ReasonCode]string{instanceTexts, schedulerTexts, clusterTexts} {
		if text, ok := t[code]; ok {
			return text, true
		}
	}
	return "", false
}

// fill replaces the placeholders {1}, {2} and so on with the arguments.
func fill(template string, args arguments) string {
	var b strings.Builder
	for {
		before, rest, found := strings.Cut(template, "{")
		b.WriteString(before)
		if !found {
			return b.String()
		}
		number, after, _ := strings.Cut(rest, "}")
		n, _ := strconv.Atoi(number)
		b.WriteString(args.text(n))
		template = after
	}
}

// arguments are the arguments of a code, numbered from 1 as in the templates. Nested reasons have already been
// converted to text.
type arguments []string

// text returns an argument, or "" if it is missing.
func (a arguments) text(n int) string {
	if n < 1 || n > len(a) {
		return ""
	}
	return a[n-1]
}

// number returns an argument as an integer, or 0 if it is missing.
func (a arguments) number(n int) int {
	v, _ := strconv.Atoi(a.text(n))
	return v
}

// count returns an argument with a noun: "1 node", "3 nodes".
func (a arguments) count(n int, noun string) string {
	return count(a.number(n), noun)
}
