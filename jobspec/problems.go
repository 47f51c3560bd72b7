package jobspec

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/hashicorp/hcl/v2"

	"cube/api"
	"cube/api/brief"
)

const (
	maxProblems  = 10  // maximum number of errors to show
	maxShownLine = 160 // maximum length of a quoted source line
	maxDetail    = 300 // maximum length of a message from the HCL library
	maxText      = 800 // maximum length of a message
	maxCounted   = 500 // number of errors after which parsing stops
)

// problem is an error at a specific source position.
type problem struct {
	rng  hcl.Range
	text string
	code api.Code
}

// problems collects the errors in a file.
type problems struct {
	file string
	src  []byte
	list []problem
	// errorCount is the total number of errors, including follow-on errors that are not reported.
	errorCount int
}

// addf records an error. The message should start with a lowercase letter and have no position or trailing period.
func (p *problems) addf(rng hcl.Range, format string, args ...any) {
	p.add(rng, api.CodeInvalid, fmt.Sprintf(format, args...))
}

func (p *problems) add(rng hcl.Range, code api.Code, text string) {
	p.errorCount++
	p.list = append(p.list, problem{rng, text, code})
}

// full reports whether the error limit has been reached.
func (p *problems) full() bool { return len(p.list) >= maxCounted }

// addHCL records errors from the HCL library.
func (p *problems) addHCL(diags hcl.Diagnostics) {
	for _, d := range diags {
		rng := hcl.Range{Start: hcl.InitialPos}
		if d.Subject != nil {
			rng = *d.Subject
		}
		text := lowerFirst(d.Summary)
		if d.Detail != "" {
			text += ": " + lowerFirst(brief.Text(strings.Join(strings.Fields(d.Detail), " "), maxDetail))
		}
		p.addf(rng, "%s", strings.TrimSuffix(text, "."))
	}
}

// rangeAtOffset converts a byte offset to a source position.
func (p *problems) rangeAtOffset(offset int) hcl.Range {
	before := p.src[:offset]
	start := bytes.LastIndexByte(before, '\n') + 1
	pos := hcl.Pos{Line: bytes.Count(before, []byte("\n")) + 1, Column: utf8.RuneCount(before[start:]) + 1,
		Byte: offset}
	return hcl.Range{Filename: p.file, Start: pos, End: pos}
}

// sorted returns all errors in source order, without duplicates.
func (p *problems) sorted() []problem {
	list := slices.Clone(p.list)
	slices.SortStableFunc(list, func(a, b problem) int { return cmp.Compare(a.rng.Start.Byte, b.rng.Start.Byte) })
	return slices.Compact(list)
}

// err combines all problems into a single error, in source order. It returns nil if there are none.
func (p *problems) err() error {
	if len(p.list) == 0 {
		return nil
	}
	list := p.sorted()
	code := api.CodeNotSupported
	var b strings.Builder
	var details []api.ErrorDetail
	for i, one := range list {
		if one.code != api.CodeNotSupported {
			code = api.CodeInvalid
		}
		if i < maxProblems {
			p.write(&b, one)
			details = append(details, p.detail(one.rng, one.text))
		}
	}
	if n := len(list) - maxProblems; p.full() {
		fmt.Fprintf(&b, "and many more\n")
	} else if n > 0 {
		fmt.Fprintf(&b, "and %d more\n", n)
	}
	return &api.Error{Code: code, Message: strings.TrimSuffix(b.String(), "\n"), Details: details}
}

// detail describes an error for editors. HCL counts columns in grapheme clusters, which editors don't agree on, so the
// column and the length are recounted in code points.
func (p *problems) detail(rng hcl.Range, text string) api.ErrorDetail {
	start := min(rng.Start.Byte, len(p.src))
	end := min(max(start, rng.End.Byte), len(p.src))
	marked, _, _ := bytes.Cut(p.src[start:end], []byte("\n"))
	at := p.rangeAtOffset(start).Start
	return api.ErrorDetail{File: p.file, Line: at.Line, Column: at.Column,
		Length: utf8.RuneCount(marked), Message: sanitize(brief.Text(text, maxText))}
}

// write formats an error, followed by the source line with carets under the offending text.
func (p *problems) write(b *strings.Builder, one problem) {
	start, end := one.rng.Start.Byte, one.rng.End.Byte
	fmt.Fprintf(b, "%s:%d:%d: %s\n", p.file, one.rng.Start.Line, one.rng.Start.Column,
		sanitize(brief.Text(one.text, maxText)))
	if start > len(p.src) || end <= start {
		return // The error applies to the whole file, so there is no source line to show.
	}
	from := bytes.LastIndexByte(p.src[:start], '\n') + 1
	to := len(p.src)
	if i := bytes.IndexByte(p.src[start:], '\n'); i >= 0 {
		to = start + i
	}
	if start-from > maxShownLine/2 {
		from = start - maxShownLine/2
	}
	to = min(to, from+maxShownLine)
	line := string(p.src[from:to])
	if strings.TrimSpace(line) == "" {
		return
	}
	width := utf8.RuneCount(p.src[start:max(start, min(to, end))])
	fmt.Fprintf(b, "    %s\n    %s%s\n", sanitize(line), padding(p.src[from:start]), strings.Repeat("^", max(width, 1)))
}

// padding returns whitespace with the same display width as s.
func padding(s []byte) string {
	return strings.Map(func(r rune) rune {
		if r == '\t' {
			return r
		}
		return ' '
	}, string(s))
}

// sanitize replaces control characters and bidirectional overrides so that s is safe to print to a terminal.
func sanitize(s string) string {
	return strings.Map(func(r rune) rune {
		control := r < 0x20 || (r >= 0x7f && r < 0xa0)
		directionMark := r == 0x061c || r == 0x200e || r == 0x200f
		directionOverride := (r >= 0x202a && r <= 0x202e) || (r >= 0x2066 && r <= 0x2069)
		switch {
		case r == '\t':
			return r
		case control, directionMark, directionOverride:
			return utf8.RuneError
		}
		return r
	}, s)
}

func lowerFirst(s string) string {
	isUpper := func(c byte) bool { return c >= 'A' && c <= 'Z' }
	if len(s) < 2 || !isUpper(s[0]) {
		return s
	}
	if isUpper(s[1]) {
		return s // It starts with an acronym.
	}
	return strings.ToLower(s[:1]) + s[1:]
}
