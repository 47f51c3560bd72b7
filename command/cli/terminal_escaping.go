package cli

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"cube/api/logmerge"
)

// Printable makes text safe to print as one line on a terminal. It escapes everything that could move the cursor,
// change colors, break the line or change the text direction.
func Printable(s string) string { return escape(s, false) }

// PrintableLines is like Printable, but keeps line breaks.
func PrintableLines(s string) string { return escape(s, true) }

func escape(s string, lines bool) string {
	if !strings.ContainsFunc(s, func(r rune) bool { return unsafeRune(r) }) {
		return s
	}
	var b strings.Builder
	for i, r := range s {
		switch {
		case r == '\n' && lines:
			b.WriteRune(r)
		case r == '\t' && lines:
			b.WriteString("    ")
		case r == utf8.RuneError && !strings.HasPrefix(s[i:], "\uFFFD"):
			fmt.Fprintf(&b, `\x%02x`, s[i])
		case unsafeRune(r):
			q := strconv.QuoteToASCII(string(r))
			b.WriteString(q[1 : len(q)-1])
		default:
			b.WriteRune(r)
		}
	}
	return b.String()
}

// unsafeRune reports whether r is a control character, a format character (including bidi controls), a line or
// paragraph separator, or invalid UTF-8.
func unsafeRune(r rune) bool {
	return r == utf8.RuneError || unicode.In(r, unicode.Cc, unicode.Cf, unicode.Zl, unicode.Zp, unicode.Co)
}

// PrintableColors is like Printable, but preserves color codes and appends a reset code.
func PrintableColors(line string) string {
	line = strings.ReplaceAll(strings.TrimSuffix(line, "\r"), "\t", logmerge.TabSpaces)
	if !strings.Contains(line, "\x1b[") {
		return Printable(line)
	}
	var b strings.Builder
	for line != "" {
		if n := logmerge.ColorLength(line); n > 0 {
			b.WriteString(line[:colorLength(line)]) // This drops "erase in line", which could hide the prefix.
			line = line[n:]
			continue
		}
		next := strings.Index(line[1:], "\x1b[") + 1
		if next == 0 {
			next = len(line)
		}
		b.WriteString(Printable(line[:next]))
		line = line[next:]
	}
	return b.String() + reset
}

// colorLength returns the length of the color sequence (SGR) at the beginning of s, or 0.
func colorLength(s string) int {
	if n := logmerge.ColorLength(s); n > 0 && s[n-1] == 'm' {
		return n
	}
	return 0
}

// EscapeIf returns a writer that escapes control characters if w is a terminal. Unlike a Splitter, it doesn't wait
// for the end of a line, so prompts and progress bars still work.
func EscapeIf(terminal bool, w io.Writer) io.WriteCloser {
	if !terminal {
		return NopCloser{w}
	}
	return &escapingWriter{to: w}
}

// GuardTerminals makes the standard streams escape all control codes except colors, if they are terminals. So untrusted
// text can't control the terminal, even if a command forgets to escape it.
func (m *Meta) GuardTerminals() {
	if m.IsTerminal() {
		m.Stdout = &escapingWriter{to: m.Stdout, colors: true}
	}
	if _, ok := TerminalOf(m.Stderr); ok {
		m.Stderr = &escapingWriter{to: m.Stderr, colors: true}
	}
}

// Unguarded undoes GuardTerminals, for the commands that need to move the cursor.
func Unguarded(w io.Writer) io.Writer {
	if guard, ok := w.(*escapingWriter); ok {
		return guard.to
	}
	return w
}

// printableJSON escapes the unsafe characters that encoding/json leaves in strings. The values stay the same.
func printableJSON(text string) string {
	var b strings.Builder
	for _, r := range text {
		if r < unicode.MaxASCII || !unsafeRune(r) {
			b.WriteRune(r)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			fmt.Fprintf(&b, `\u%04x`, unit)
		}
	}
	return b.String()
}

// escapingWriter is safe for concurrent writes.
type escapingWriter struct {
	to     io.Writer
	colors bool // color codes pass, unless they are split between writes

	mu      sync.Mutex
	partial string // partial UTF-8 sequence left over from the last write
}

func (w *escapingWriter) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	var out strings.Builder
	text := w.partial + string(p)
	for utf8.FullRuneInString(text) {
		r, size := utf8.DecodeRuneInString(text)
		if n := colorLength(text); n > 0 && w.colors {
			size = n
			out.WriteString(text[:n])
		} else if r == '\n' || r == '\r' || r == '\t' {
			out.WriteRune(r)
		} else {
			out.WriteString(Printable(text[:size]))
		}
		text = text[size:]
	}
	w.partial = text
	_, err := io.WriteString(w.to, out.String())
	return len(p), err
}

func (w *escapingWriter) Close() error {
	_, err := io.WriteString(w.to, Printable(w.partial))
	return err
}

// NopCloser adds a Close method that does nothing to a writer.
type NopCloser struct{ io.Writer }

func (NopCloser) Close() error { return nil }
