package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"pgregory.net/rapid"
)

func TestTerminalIsGuarded(t *testing.T) {
	const hostile = "\x1b]0;x\a\u009b\u202e\U000e0001\x1b[2J"
	var out strings.Builder
	m := &Meta{Stdout: &out, Size: func() (int, int, bool) { return 80, 24, true }}
	m.GuardTerminals()
	fmt.Fprint(m.Stdout, Red+hostile+"\n")
	if want := Red + Printable(hostile) + "\n"; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}

	out.Reset()
	_, err := (&ReadFlags{JSON: true}).Emit(&Session{Meta: m}, hostile)
	var decoded string
	err = errors.Join(err, json.Unmarshal([]byte(out.String()), &decoded))
	if err != nil || decoded != hostile {
		t.Errorf("-json printed %q: %v", out.String(), err)
	}
}

func TestPrintable(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		in := string(rapid.SliceOf(rapid.Byte()).Draw(t, "bytes"))
		if rapid.Bool().Draw(t, "runes") {
			in = rapid.String().Draw(t, "text")
		}
		out := Printable(in)
		if !utf8.ValidString(out) {
			t.Fatalf("%q became %q, which is not UTF-8", in, out)
		}
		if i := strings.IndexFunc(out, unsafeRune); i >= 0 {
			t.Fatalf("%q became %q, which holds a control character at %d", in, out, i)
		}
		if Printable(out) != out {
			t.Fatalf("%q is not printed as it is", out)
		}
	})
}
