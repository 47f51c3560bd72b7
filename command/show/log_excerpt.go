package show

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"cube/api/logmerge"
	"cube/command/cli"
)

var (
	// errorLine matches the ways in which programs commonly announce an error. A guess will do, because it only
	// chooses which lines to show.
	errorLine = regexp.MustCompile(`(?i)error\b|exception\b|\b(err|fatal|panic(ked)?|crit(ical)?|emerg|` +
		`abort(ed|ing)?|fail(ed|ure)?|cannot|can't|could not|unable to|denied|refused|not found|no such|` +
		`does not exist|invalid|missing|required|caused by)\b`)
	// stackFrame matches a line of a stack trace of JavaScript, Java, .NET, Python, Ruby, PHP, Go or Rust.
	stackFrame = regexp.MustCompile(`^\s+(at |from |File "|\.\.\. \d+ |\d+: |/\S+:\d+)|^#\d+ |` +
		`^\S+:\d+:in .*'$|^(goroutine \d+|created by )|^[\w./*()\[\]-]+\(.*\)$`)
	digits = regexp.MustCompile(`\d+`)
)

// withoutRepeats keeps only the last of equal lines, because a program that is restarted says the same again.
func withoutRepeats(lines []string) (kept []string) {
	seen := map[string]bool{"": true}
	for _, line := range slices.Backward(lines) {
		if text := strings.TrimSpace(line); !seen[text] {
			seen[text] = true
			kept = append(kept, line)
		}
	}
	slices.Reverse(kept)
	return kept
}

// excerpt returns the indexes of at most limit lines of a program's last output, in order. Runtimes put
// their error before or after a stack trace of any length, and wrappers such as npm then add errors of their own. So it
// takes the lines that look like an error from both ends, and fills up with the last lines.
func excerpt(lines []string, limit int) (chosen []int) {
	add := func(i int) {
		if len(chosen) < limit && !slices.Contains(chosen, i) {
			chosen = append(chosen, i)
		}
	}
	causes := likelyCauses(lines)
	for n := 0; n < len(causes) && len(chosen) < limit-limit/3; n++ {
		add(causes[len(causes)-1-n])
		add(causes[n])
	}
	for _, i := range causes {
		if frame := innermostFrame(lines, i); frame >= 0 && len(chosen) < limit-1 {
			add(frame)
		}
	}
	for i, line := range slices.Backward(lines) {
		detail := isIndented(line) || stackFrame.MatchString(line)
		if len(lines) <= limit || !detail || i == len(lines)-1 {
			add(i)
		}
	}
	slices.Sort(chosen)
	return chosen
}

// innermostFrame returns the line that says where an error happened, or -1. It follows the error, except in Python,
// where it comes before the source line and its marks.
func innermostFrame(lines []string, cause int) int {
	const python = `  File "`
	for i := cause - 1; i >= max(cause-3, 0); i-- {
		if strings.HasPrefix(lines[i], python) {
			return i
		}
	}
	if next := cause + 1; next < len(lines) && stackFrame.MatchString(lines[next]) &&
		!strings.HasPrefix(lines[next], python) {
		return next
	}
	return -1
}

func isIndented(line string) bool {
	return strings.HasPrefix(line, " ") || strings.HasPrefix(line, "\t")
}

// Repeats reports whether an excerpt has no error that another one lacks, or no line at all if it has no error.
func Repeats(excerpt, other string) bool {
	lines := strings.Split(excerpt, "\n")
	if slices.ContainsFunc(lines, errorLine.MatchString) {
		lines = slices.DeleteFunc(lines, func(line string) bool { return !errorLine.MatchString(line) })
	}
	other = shapeOf(other)
	return !slices.ContainsFunc(lines, func(line string) bool { return !strings.Contains(other, shapeOf(line)) })
}

// shapeOf hides the differences between the times and process IDs of two attempts.
func shapeOf(text string) string { return digits.ReplaceAllString(text, "0") }

// likelyCauses returns the indexes of the lines that look like an error or introduce a stack trace. Of lines that only
// differ in their numbers, such as those of several attempts, it returns the last.
func likelyCauses(lines []string) (causes []int) {
	seen := map[string]bool{}
	for i, line := range slices.Backward(lines) {
		if stackFrame.MatchString(line) {
			continue
		}
		introducesTrace := !isIndented(line) && i+1 < len(lines) && stackFrame.MatchString(lines[i+1])
		shape := shapeOf(line)
		if (introducesTrace || errorLine.MatchString(line)) && !seen[shape] {
			seen[shape] = true
			causes = append(causes, i)
		}
	}
	slices.Reverse(causes)
	return causes
}

// excerptText indents and escapes an excerpt of log lines, and marks its gaps. If there are no lines, it says why.
func excerptText(lines []string, limit int, missing string) string {
	switch {
	case len(lines) == 0 && missing != "":
		return "    (not available: " + cli.Printable(missing) + ")\n"
	case len(lines) == 0:
		return "    (no output)\n"
	}
	plain := make([]string, len(lines))
	for i, line := range lines {
		plain[i] = string(logmerge.StripColors([]byte(line)))
	}
	plain = withoutRepeats(plain)
	var b strings.Builder
	chosen := excerpt(plain, limit)
	for n, i := range chosen {
		b.WriteString("    " + cli.Printable(strings.ReplaceAll(plain[i], "\t", logmerge.TabSpaces)) + "\n")
		next := len(plain)
		if n+1 < len(chosen) {
			next = chosen[n+1]
		}
		if gap := next - i - 1; gap > 0 {
			fmt.Fprintf(&b, "    ... %s\n", cli.CountOf(gap, "more line"))
		}
	}
	return b.String()
}
