package command

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/charmbracelet/x/ansi"
	"github.com/google/go-cmp/cmp"

	"cube/command/cli"
)

//go:generate go test -vet=off -run ^TestDocs${DOLLAR} -rewrite

const docsFile = "../website/docs/reference/commands.md"

// marked matches the parts of the documentation that tests generate: a marker comment and the code blocks after it.
func marked() *regexp.Regexp {
	return regexp.MustCompile("(?s)<!-- (golden: [a-z_0-9]+|reference) -->\n(.*?)<!-- end -->|<!-- (golden: " +
		"[a-z_0-9]+|reference) -->\n")
}

// TestDocs checks that the documentation contains the golden files of other tests and the help
// of every command.
func TestDocs(t *testing.T) {
	b, err := os.ReadFile(docsFile)
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	text := marked().ReplaceAllStringFunc(string(b), func(place string) string {
		found++
		name := strings.TrimSuffix(strings.TrimPrefix(strings.SplitN(place, "\n", 2)[0], "<!-- "), " -->")
		return fmt.Sprintf("<!-- %s -->\n\n%s\n<!-- end -->\n", name, strings.TrimRight(filling(t, name), "\n")+"\n")
	})
	text = regexp.MustCompile("<!-- end -->\n+").ReplaceAllString(text, "<!-- end -->\n\n")
	text = strings.TrimRight(text, "\n") + "\n"
	if found < 5 {
		t.Errorf("only %d marked places in %s", found, docsFile)
	}
	if *rewrite {
		if err := os.WriteFile(docsFile, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	if diff := cmp.Diff(strings.Split(string(b), "\n"), strings.Split(text, "\n")); diff != "" {
		t.Errorf("%s is out of date (go test ./command -run '%s' -rewrite):\n%s", docsFile, t.Name(), diff)
	}
}

func filling(t *testing.T, name string) string {
	if file, ok := strings.CutPrefix(name, "golden: "); ok {
		b, err := os.ReadFile(filepath.Join("testdata", "golden", file+".txt"))
		if err != nil {
			t.Fatal(err)
		}
		return "```\n" + strings.TrimSpace(string(b)) + "\n```\n"
	}
	m := newTerminal(t, nil).meta
	m.Agent = newAgentCommand
	commands := allCommands(m)
	helps, uses := map[string][]string{}, map[string]int{}
	for name, c := range commands {
		if _, isNoun := c.(*commandGroup); isNoun || (!strings.Contains(name, " ") && commands["task "+name] != nil) {
			continue
		}
		helps[name] = strings.Split(ownHelp(c.Help()), "\n\n")
		for _, paragraph := range helps[name] {
			uses[paragraph]++
		}
	}
	shared := sharedOptions(uses)
	var index, options, out strings.Builder
	index.WriteString("| command | description |\n|---|---|\n")
	for _, name := range cli.SortedKeys(helps) {
		anchor, synopsis := strings.ReplaceAll("cube "+name, " ", "-"), commands[name].Summary()
		fmt.Fprintf(&index, "| [`cube %s`](#%s) | %s |\n", name, anchor, synopsis)
		fmt.Fprintf(&out, "### cube %s\n\n%s.\n\n```\n%s\n```\n\n", name, synopsis, abridge(helps[name], shared))
	}
	for _, name := range cli.SortedKeys(shared) {
		options.WriteString(shared[name] + "\n")
	}
	return index.String() + "\n## Shared options\n\n```\n" + options.String() + "```\n\n" + out.String()
}

// optionName returns the option that a paragraph of help describes, or "".
func optionName(paragraph string) string {
	if m := regexp.MustCompile(`^  (-[a-z-]+)(=\S+)?\n    `).FindStringSubmatch(paragraph); m != nil {
		return m[1]
	}
	return ""
}

// sharedOptions returns the most common description of each option, if at least three commands use it.
func sharedOptions(uses map[string]int) map[string]string {
	shared := map[string]string{}
	for _, paragraph := range cli.SortedKeys(uses) {
		if name := optionName(paragraph); name != "" && uses[paragraph] > max(2, uses[shared[name]]) {
			shared[name] = paragraph
		}
	}
	return shared
}

// abridge joins the paragraphs of a command's help, but only names the shared options.
func abridge(paragraphs []string, shared map[string]string) string {
	var own, names []string
	for _, paragraph := range paragraphs {
		if name := optionName(paragraph); name != "" && shared[name] == paragraph {
			names = append(names, name)
		} else {
			own = append(own, paragraph)
		}
	}
	if own[len(own)-1] == "Options:" {
		own = own[:len(own)-1]
	}
	if len(names) > 0 {
		own = append(own, "  Shared options: "+strings.Join(names, ", "))
	}
	return strings.Join(own, "\n\n")
}

// ownHelp returns a command's help without the general options, which the page only describes once. Each other option
// becomes a paragraph, so that the page can share it and the web UI can wrap it.
func ownHelp(help string) string {
	own, _, _ := strings.Cut(help, "\nGeneral Options:\n")
	parts := regexp.MustCompile(`\n(Advanced )?Options:\n`).Split(own, -1)
	if len(parts) == 1 {
		return strings.TrimSpace(own)
	}
	options := regexp.MustCompile(`(?m)^  (-\S+)\s+`).ReplaceAllString(strings.Join(parts[1:], ""), "\n  $1\n    ")
	options = regexp.MustCompile(`\n {5,}`).ReplaceAllString(options, "\n    ")
	return strings.TrimSpace(parts[0] + "\nOptions:\n" + options)
}

func TestHelp(t *testing.T) {
	m := newTerminal(t, nil).meta
	for name, c := range allCommands(m) {
		help := c.Help()
		for _, want := range []string{"Usage: cube " + name + " ", "Example:\n\n      $ cube "} {
			if !strings.Contains(help, want) {
				t.Errorf("the help of %s does not contain %q:\n%s", name, want, help)
			}
		}
		if _, isNoun := c.(*commandGroup); !isNoun && !strings.Contains(help, "General Options:\n") {
			t.Errorf("the help of %s lists no general options", name)
		}
		for line := range strings.Lines(help) {
			if w := ansi.StringWidth(strings.TrimSuffix(line, "\n")); w > 80 {
				t.Errorf("the help of %s is %d columns wide: %s", name, w, line)
			}
		}
		if s := c.Summary(); s == "" || len(s) > 50 || strings.HasSuffix(s, ".") {
			t.Errorf("the synopsis of %s: %q", name, s)
		}
	}
}

func TestTopHelpListsEachCommandOnce(t *testing.T) {
	m := newTerminal(t, nil).meta
	addAgentCommands(m)
	var listed []string
	for _, section := range helpSections() {
		listed = append(listed, section.commands...)
	}
	slices.Sort(listed)
	if diff := cmp.Diff(subcommands(allCommands(m), ""), listed); diff != "" {
		t.Errorf("update helpSections (-missing +surplus):\n%s", diff)
	}
}
