// Package reason lists why things happen in a cluster, as codes with typed arguments.
package reason

import (
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"cube/api/brief"
)

// Reason explains why an event occurred or why an operation is blocked. It is a list of codes, each with its own
// arguments. The state store and servers work only with these codes, and package api/wording renders them as English
// for users. This allows messages to be reworded without changing the stored state.
//
// The zero Reason is empty. Reasons are comparable with ==.
//
// A Reason is not text. Use wording.Reason to display one, and FromText to store text in one. Only codecs need to
// convert between Reason and string.
type Reason string

// Code identifies a kind of reason. The codes and their arguments are listed in the other files.
type Code string

// Part is a single element of a Reason: a code and its arguments.
type Part struct {
	Code Code
	Args []string `json:",omitempty"`
}

// Is reports whether the part is of the given kind.
func (p Part) Is(k Kind) bool { return p.Code == k.Code() }

// MaxArg is the maximum size of an argument in bytes. Longer arguments are truncated, because external text such
// as a Docker error can be arbitrarily long.
const MaxArg = 384

// Reasons can come from a compromised node. These limits bound the cost of processing a reason, and are far above what
// Cube itself produces.
const (
	MaxDepth = 6 // levels of nested reasons
	maxPart  = 16 << 10
)

// A reason is encoded as a single string, which makes it compact, comparable and cheap to share between rows. Each part
// ends with partEnd, and each argument starts with argStart. Both characters are escaped inside arguments so that
// reasons can be nested.
const (
	argStart = '\x1f'
	partEnd  = '\x1e'
	escape   = '\x10'
)

var (
	escaper   = strings.NewReplacer("\x10", "\x10p", "\x1e", "\x10n", "\x1f", "\x10o")
	unescaper = strings.NewReplacer("\x10p", "\x10", "\x10n", "\x1e", "\x10o", "\x1f")
)

// encode returns a reason with one part. A list stands for one argument for each of its elements.
func encode(code Code, args ...any) Reason {
	var b strings.Builder
	b.WriteString(string(code))
	add := func(text string) {
		b.WriteByte(argStart)
		escaper.WriteString(&b, cleanArg(text))
	}
	for _, arg := range args {
		switch arg := arg.(type) {
		case time.Duration:
			add(brief.Duration(arg))
		case []string:
			for _, element := range arg {
				add(element)
			}
		default:
			add(fmt.Sprint(arg))
		}
	}
	b.WriteByte(partEnd)
	return Reason(b.String())
}

// cleanArg reduces s to a single line of at most MaxArg bytes. Nested reasons are returned unchanged because
// their arguments have already been sanitized.
func cleanArg(s string) string {
	if _, ok := As(s); ok && len(s) <= maxPart {
		return s
	}
	s = strings.Map(func(r rune) rune {
		if r < ' ' || r == 0x7f {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(s, "?"))
	return brief.Text(strings.TrimSpace(s), MaxArg)
}

// Join concatenates reasons.
func Join(reasons ...Reason) Reason {
	if len(reasons) == 1 {
		return reasons[0]
	}
	var b strings.Builder
	for _, r := range reasons {
		b.WriteString(string(r))
	}
	return Reason(b.String())
}

// Parts decodes r into its codes and their arguments.
func Parts(r Reason) []Part {
	var parts []Part
	for text := range strings.SplitSeq(strings.TrimSuffix(string(r), string(partEnd)), string(partEnd)) {
		if text == "" {
			continue
		}
		fields := strings.Split(text, string(argStart))
		part := Part{Code: Code(fields[0])}
		for _, arg := range fields[1:] {
			part.Args = append(part.Args, unescaper.Replace(arg))
		}
		parts = append(parts, part)
	}
	return parts
}

// FromText wraps free-form text, such as a user's message, in a Reason. It returns "" for empty text.
func FromText(text string) Reason {
	if text == "" {
		return ""
	}
	return Text.New(text)
}

// Limit truncates r to at most size bytes. It drops trailing parts first, then truncates the arguments of the
// last remaining part if necessary.
func Limit(r Reason, size int) Reason { return truncate(r, size, MaxDepth) }

func truncate(r Reason, size, depth int) Reason {
	if len(r) <= size {
		return r
	}
	for len(r) > size {
		trimmed := strings.TrimSuffix(string(r), string(partEnd))
		lastPartStart := strings.LastIndexByte(trimmed, partEnd) + 1
		shorter := r[:lastPartStart]
		if shorter == "" {
			break
		}
		r = shorter
	}
	if len(r) <= size {
		return r
	}
	if depth == 0 || len(r) > maxPart {
		return ""
	}
	part := Parts(r)[0]
	for room := size; len(r) > size; room /= 2 {
		if room == 0 {
			return "" // The reason code alone exceeds the size limit.
		}
		args := make([]any, len(part.Args))
		for i, arg := range part.Args {
			part.Args[i] = brief.Text(arg, room)
			if nested, ok := As(arg); ok {
				part.Args[i] = string(truncate(nested, room, depth-1))
			}
			args[i] = part.Args[i]
		}
		r = encode(part.Code, args...)
	}
	return r
}

// filterParts returns the parts of r that are of the given kinds. If matching is false, it returns the other parts.
func filterParts(r Reason, kinds []Kind, matching bool) Reason {
	var kept strings.Builder
	for part := range strings.SplitAfterSeq(string(r), string(partEnd)) {
		code, _, _ := strings.Cut(strings.TrimSuffix(part, string(partEnd)), string(argStart))
		if code != "" && slices.ContainsFunc(kinds, Part{Code: Code(code)}.Is) == matching {
			kept.WriteString(part)
		}
	}
	return Reason(kept.String())
}

// Only returns the parts of r that are of the given kinds.
func Only(r Reason, kinds ...Kind) Reason { return filterParts(r, kinds, true) }

// Without returns r without the parts of the given kinds.
func Without(r Reason, kinds ...Kind) Reason { return filterParts(r, kinds, false) }

// Has reports whether r has a part of any of the given kinds.
func Has(r Reason, kinds ...Kind) bool { return Only(r, kinds...) != "" }

// As returns the reason that s encodes, or "" and false if s is plain text. It is meant for strings that can be
// either, such as the arguments of another reason.
func As(s string) (Reason, bool) {
	if !strings.HasSuffix(s, string(partEnd)) {
		return "", false
	}
	return Reason(s), true
}

// Sanitize maps the characters of all codes and arguments, drops the reasons that are nested too deeply, and makes r
// valid UTF-8. It is for reasons that come from nodes.
func Sanitize(r Reason, clean func(rune) rune) Reason {
	return sanitize(Limit(r, maxPart), clean, MaxDepth)
}

func sanitize(r Reason, clean func(rune) rune, depth int) Reason {
	unsafe := func(c rune) bool { return c != argStart && c != partEnd && clean(c) != c }
	if utf8.ValidString(string(r)) && !strings.ContainsFunc(string(r), unsafe) {
		return r
	}
	if depth == 0 {
		return ""
	}
	var parts []Reason
	for _, part := range Parts(r) {
		args := make([]any, len(part.Args))
		for i, arg := range part.Args {
			args[i] = strings.Map(clean, arg)
			if nested, ok := As(arg); ok {
				args[i] = sanitize(nested, clean, depth-1)
			}
		}
		parts = append(parts, encode(Code(strings.Map(clean, string(part.Code))), args...))
	}
	return Join(parts...)
}
