package jobspec

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"

	"cube/api"
)

func TestTokensAreNotUnderestimated(t *testing.T) {
	for _, piece := range []string{"1a ", "\r", "a1 ", "1.1 ", "\r\n", "é ", "$a", "$ ", "% a", `" "`, "a\n"} {
		text := strings.Repeat(piece, 100)
		for _, src := range []string{text, `a = "` + text + `"`, "a = <<E\n" + text + "\nE\n"} {
			tokens, _ := hclsyntax.LexConfig([]byte(src), "f.hcl", hcl.InitialPos)
			if got := estimateTokens([]byte(src)); got < len(tokens)-1 { // The last token is the end of the file.
				t.Errorf("%.20q has %d tokens, but the estimate is %d", src, len(tokens), got)
			}
		}
	}
}

func TestStringsWithManyPieces(t *testing.T) {
	for name, c := range map[string]struct {
		value   string
		refused bool
	}{
		"a long script":       {"<<E\n" + strings.Repeat("echo $HOME 100%\n", 2000) + "E", false},
		"dollar signs":        {`"` + strings.Repeat("$a", 70_000) + `"`, true},
		"empty lines":         {"<<E\n" + strings.Repeat("\n", 100_000) + "E", true},
		"text without an end": {"<<E\n" + strings.Repeat("\n", 100_000), true},
	} {
		_, err := Syntax([]byte("a = "+c.value+"\n"), "f.hcl")
		if refused := err != nil && strings.Contains(err.Error(), "too many lines"); refused != c.refused {
			t.Errorf("%s: got %.200v", name, err)
		}
	}
}

// Each of the files is within the limits when it is submitted alone.
func TestLimitsHoldForAllFilesTogether(t *testing.T) {
	large := fmt.Sprintf("locals {\nk = %q\nbig = %q\n}\n", strings.Repeat("x", 1000), strings.Repeat("${local.k}", 60))
	for want, file := range map[string]api.SubmittedFile{
		"each job stores a full copy": {Source: times(50, `task "FILE-#" { image = "a:1" }`+"\n") +
			"#" + strings.Repeat("x", 50_000)},
		"but the limit is 4 MiB": {Source: large +
			times(40, "task \"FILE-#\" {\nimage = \"a:1\"\nenv { A = local.big }\n}\n")},
		"values in this file are too large": {
			Source:    "variable \"v\" { type = list(number) }\n" + `task "FILE" { image = "a:1" }`,
			Variables: map[string]string{"v": "[" + strings.Repeat("1,", 20_000) + "]"}},
	} {
		sub := api.Submission{Source: strings.ReplaceAll(file.Source, "FILE", "a"), Variables: file.Variables}
		if _, err := ParseSubmission(sub); err != nil {
			t.Errorf("one file: %v", err)
		}
		file.Source = strings.ReplaceAll(file.Source, "FILE", "b")
		sub.More = append(sub.More, file)
		if _, err := ParseSubmission(sub); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("two files: got %v, want %q", err, want)
		}
	}
}

func TestErrorsAboutUndeclaredVariablesAreLimited(t *testing.T) {
	inputs := map[string]string{}
	for i := range 4 * maxCounted {
		inputs[fmt.Sprint("v", i)] = ""
	}
	if n := len(Diagnostics([]byte(inTask("")), "f.hcl", inputs)); n != maxCounted {
		t.Errorf("got %d errors, want %d", n, maxCounted)
	}
}
