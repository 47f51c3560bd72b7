package convert

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode"
)

// Finding describes a setting that was not converted or that behaves differently in Cube.
type Finding struct {
	File    string
	Line    int
	What    string // path in the source, such as services.web.networks
	Why     string // description of the problem
	Instead string `json:",omitempty"` // suggested alternative
}

func (f Finding) String() string {
	text := fmt.Sprintf("%s:%d: %s: %s", f.File, f.Line, f.What, f.Why)
	if f.Instead != "" {
		text += "; " + f.Instead
	}
	return text
}

const (
	maxFindings    = 1000 // maximum number of findings reported
	maxMergedPaths = 400  // maximum length of the path list in a merged finding, in bytes
	dropped        = "not converted"
)

// warn records a finding.
func (c *conversion) warn(line int, what, why, advice string) {
	if len(c.findings) == maxFindings {
		c.unlisted++
		return
	}
	c.findings = append(c.findings, Finding{c.FileName, max(line, 1), printable(what), printable(why),
		printable(advice)})
}

// drop records that a setting was not converted. The reason is optional.
func (c *conversion) drop(line int, what, why, advice string) {
	if why != "" {
		why = ": " + why
	}
	c.warn(line, what, dropped+why, advice)
}

// annotate records a finding that needs the user's attention, and also adds it to the task file as a comment.
func (c *conversion) annotate(n *node, line int, what, why, advice string) {
	c.warn(line, what, why, advice)
	n.note(strings.TrimSuffix(why+"; "+advice, "; "))
}

// mergeFindings sorts findings and merges duplicates on the same line. Duplicates occur because a YAML anchor is
// converted each time it is referenced.
func mergeFindings(findings []Finding) []Finding {
	slices.SortStableFunc(findings, func(a, b Finding) int { return cmp.Compare(a.Line, b.Line) })
	var out []Finding
	for _, f := range findings {
		i := slices.IndexFunc(out, func(o Finding) bool {
			return o.Line == f.Line && o.Why == f.Why && o.Instead == f.Instead
		})
		switch {
		case i < 0:
			out = append(out, f)
		case !slices.Contains(strings.Split(out[i].What, ", "), f.What) && len(out[i].What) < maxMergedPaths:
			out[i].What += ", " + f.What
		}
	}
	return out
}

// firstDropped returns the first finding about a dropped setting, to explain why the conversion failed.
func (c *conversion) firstDropped(fallback string) string {
	for _, f := range c.findings {
		if strings.HasPrefix(f.Why, dropped) {
			return f.String()
		}
	}
	return fallback
}

// printable replaces control characters with spaces so that s is safe to print to a terminal.
func printable(s string) string {
	const rightToLeftOverride = 0x202e
	return strings.Map(func(r rune) rune {
		if isControlOrSeparator(r) || r == rightToLeftOverride || r == unicode.ReplacementChar {
			return ' '
		}
		return r
	}, s)
}

// short truncates source text for use in a message.
func short(s string) string {
	const maxLength = 60
	if len(s) <= maxLength {
		return s
	}
	return strings.ToValidUTF8(s[:maxLength], "") + "..."
}
