package website

import (
	"regexp"
	"strings"
	"sync"
)

// commandsPage is the name of the file that contains the help text for all commands. The file is too long for one page,
// so each command gets its own page.
const commandsPage = "commands"

// commandURL returns the page for a command's anchor in commands.md, such as "cube-task-run".
func commandURL(anchor string) (url string, ok bool) {
	name, ok := strings.CutPrefix(anchor, "cube-")
	return "/docs/" + commandsPage + "/" + name, ok
}

// splitCommands returns the part of commands.md that precedes the first command, and a page for each command.
func splitCommands(m markdown, parent *page, source []byte) (introduction []byte, commands []*page) {
	parts := strings.Split(string(source), "\n### cube ")
	byNoun := map[string][]*page{}
	for _, part := range parts[1:] {
		name, rest, _ := strings.Cut(part, "\n")
		synopsis, rest, _ := strings.Cut(rest, "```\n")
		help, _, _ := strings.Cut(rest, "\n```")
		p := &page{Label: "cube " + name, Summary: strings.TrimSpace(synopsis), Group: parent.Group, Parent: parent}
		p.URL, _ = commandURL(slug(p.Label))
		body := "# " + p.Label + "\n\n" + p.Summary + "\n\n" + helpToMarkdown(help) +
			"\n\nSee also the [options that all commands share](#common-options-and-behaviour).\n"
		m.render(p, commandsPage, []byte(body))
		noun, _, _ := strings.Cut(name, " ")
		byNoun[noun] = append(byNoun[noun], p)
		commands = append(commands, p)
	}
	for _, related := range byNoun {
		for _, p := range related {
			p.Related = related
		}
	}
	return []byte(parts[0]), commands
}

// helpToMarkdown converts the output of -h to Markdown, which can wrap on a narrow screen. It uses each paragraph's
// indentation to determine the paragraph's type.
func helpToMarkdown(help string) string {
	var out []string
	for paragraph := range strings.SplitSeq(help, "\n\n") {
		first, rest, _ := strings.Cut(paragraph, "\n")
		switch {
		case strings.HasPrefix(first, "Usage: "):
			out = append(out, "```\n"+strings.TrimPrefix(paragraph, "Usage: ")+"\n```")
		case first == "  Example:":
			out = append(out, "## Example")
		case first == "Options:":
			out = append(out, "## Options")
		case strings.HasPrefix(first, "  Shared options:"):
			_, names, _ := strings.Cut(paragraph, ":")
			out = append(out, "[Shared options](#shared-options): "+helpProse(names))
		case strings.HasPrefix(first, "      $ "):
			out = append(out, "```console\n"+unindent(paragraph)+"\n```")
		case strings.HasPrefix(first, "      "):
			out = append(out, "```\n"+unindent(paragraph)+"\n```")
		case strings.HasPrefix(first, "  -") && strings.HasPrefix(rest, "    "):
			out = append(out, "`"+strings.TrimSpace(first)+"`\n: "+helpProse(rest))
		default:
			out = append(out, helpProse(paragraph))
		}
	}
	return strings.Join(out, "\n\n")
}

func unindent(block string) string {
	return strings.ReplaceAll(strings.TrimPrefix(block, "      "), "\n      ", "\n")
}

// helpProse formats quoted commands and option names as code, and escapes everything else.
func helpProse(text string) string {
	var out strings.Builder
	text = strings.Join(strings.Fields(text), " ")
	for _, m := range helpWord().FindAllStringSubmatch(text, -1) {
		word, quoted, option := m[0], m[1], m[2]
		switch {
		case quoted != "" || option != "":
			out.WriteString("`" + quoted + option + "`")
		case strings.ContainsAny(word, "\\`*_<>[]#&|+-") && len(word) == 1:
			out.WriteString(`\` + word)
		default:
			out.WriteString(word)
		}
	}
	return out.String()
}

// helpWord matches a quoted command or template, an option, a word, or any single character.
var helpWord = lazyRegexp(`'((?:cube |\{\{)[^']*)'|\B(-[a-z][a-z-]*(?:=\w+)?)|\w+|.`)

// lazyRegexp compiles a pattern on first use rather than when the agent starts.
func lazyRegexp(pattern string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(pattern) })
}
