package shell_test

import (
	"io"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/dotenv"
	"github.com/compose-spec/compose-go/v2/template"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/sirupsen/logrus"
	"pgregory.net/rapid"

	"cube/jobspec/shell"
)

// Task files share this syntax with Compose, so the tests in this file compare with compose-go.

// textOf generates text that consists of the given pieces.
func textOf(pieces ...string) *rapid.Generator[string] {
	return rapid.Map(rapid.SliceOfN(rapid.SampledFrom(pieces), 0, 8), func(s []string) string {
		return strings.Join(s, "")
	})
}

func lookup(name string) (string, bool) {
	value, set := map[string]string{"SET": "a $b", "EMPTY": ""}[name]
	return value, set
}

func TestSubstituteAsCompose(t *testing.T) {
	word := textOf("x", " ", "$$", "${SET}", "${UNSET:-y}", `{"a":1}`, ":")
	reference := rapid.Custom(func(t *rapid.T) string {
		return "${" + rapid.SampledFrom([]string{"SET", "EMPTY", "UNSET"}).Draw(t, "name") +
			rapid.SampledFrom([]string{":-", "-", ":+", "+"}).Draw(t, "operator") + word.Draw(t, "word") + "}"
	})
	rapid.Check(t, func(t *rapid.T) {
		text := strings.Join(rapid.SliceOfN(rapid.OneOf(word, reference), 0, 4).Draw(t, "text"), "/$SET $1")
		want, wantErr := template.Substitute(text, lookup)
		if got, err := shell.Substitute(text, lookup); got != want || err != nil || wantErr != nil {
			t.Fatalf("%q is %q (%v), but Compose says %q (%v)", text, got, err, want, wantErr)
		}
	})
}

func TestSplitAsCompose(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		line := textOf("a", "b=c", " ", "\n", `"`, `'`, `\`, `""`, "$x", "#", `"&&"`, "n", "t").Draw(t, "line")
		got, operator, err := shell.Split(line)
		if operator >= 0 {
			got, _, err = shell.Split(line[:operator])
		}
		var want types.ShellCommand
		if wantErr := want.DecodeMapstructure(line); (err == nil && (wantErr != nil || !slices.Equal(got, want))) ||
			(err != nil && wantErr == nil && !strings.Contains(line, "&")) {
			t.Fatalf("%q is %q (%v), but Compose says %q (%v)", line, got, err, want, wantErr)
		}
	})
}

func TestEnvFileAsCompose(t *testing.T) {
	plain := textOf("x", " ", "#", " # c", "=", "$$", "${SET}", "${A:-d}", `\n`, `\\`, `\0101`, `\q`, "é")
	line := rapid.Custom(func(t *rapid.T) string {
		name := rapid.SampledFrom([]string{"A=", "B = ", "export A=", " c.d: ", "SET=", "# A="}).Draw(t, "name")
		quote := rapid.SampledFrom([]string{"", `"`, `'`}).Draw(t, "quote")
		value := plain.Draw(t, "value")
		if quote != "" && name[0] != '#' {
			value += textOf("\n", `\"`, `\'`, `\$`).Draw(t, "more")
		}
		return name + quote + value + quote +
			rapid.SampledFrom([]string{"\n", "\r\n", " # c\n", "\n\nEMPTY\n", "\nUNSET\n"}).Draw(t, "end")
	})
	rapid.Check(t, func(t *rapid.T) {
		text := strings.Join(rapid.SliceOfN(line, 0, 4).Draw(t, "lines"), "")
		want, wantErr := dotenv.ParseWithLookup(strings.NewReader(text), lookup)
		got := map[string]string{}
		if _, err := shell.ParseEnvFile(text, got, lookup); err != nil || wantErr != nil || !maps.Equal(got, want) {
			t.Fatalf("%q is %q (%v), but Compose says %q (%v)", text, got, err, want, wantErr)
		}
	})
}

// TestHardEnvFilesAsCompose uses texts in which it is hard to see where a value ends.
func TestHardEnvFilesAsCompose(t *testing.T) {
	logrus.SetOutput(io.Discard)
	piece := rapid.SampledFrom([]string{"A=", "\nB=", "\nC: ", "\nexport A=", "\n", "A", " ", "'", `"`, `\`,
		"#", "$A", "${B:-x}", "$$", "='a\nb'", "=\"a\n$B\""})
	parser := shell.EnvParser{Lookup: lookup, OnUnset: func(int, string) {}}
	rapid.Check(t, func(t *rapid.T) {
		text := strings.Join(rapid.SliceOfN(piece, 0, 12).Draw(t, "pieces"), "") + "\n"
		want, wantErr := dotenv.ParseWithLookup(strings.NewReader(text), lookup)
		got := map[string]string{}
		_, err := parser.Parse(text, got)
		if (err == nil) != (wantErr == nil) || (err == nil && !maps.Equal(got, want)) {
			t.Fatalf("%q is %q (%v), but Compose says %q (%v)", text, got, err, want, wantErr)
		}
	})
}
