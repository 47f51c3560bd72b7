package website

import (
	"html/template"
	"regexp"
	"strings"
)

// Each language has one pattern. The name of the matching group is used as the CSS class of the matched text.
const quotedString = `"(?:\$\{[^}\n]*\}|\\.|[^"\\\n])*"`

var (
	hclTokens = lazyRegexp(`(?m)(?P<comment>(?:#|//).*)` +
		`|(?P<string>` + quotedString + `|<<-?[A-Z]+\n(?s:.*?)^ *[A-Z]+$)` +
		`|(?P<key>[\w-]+) *=[^=]|^ *(?P<keyword>\w+) (?:"[^"\n]*" )*\{|\b(?P<number>true|false|null|\d+(?:\.\d+)?)\b`)
	jsonTokens = lazyRegexp(`(?P<key>` + quotedString + `):|(?P<string>` + quotedString + `)` +
		`|\b(?P<number>true|false|null|\d+(?:\.\d+)?)\b`)
	shellTokens = lazyRegexp(`(?m)(?:^| )(?P<comment>#.*)|(?P<string>` + quotedString + `|'[^'\n]*')` +
		`|(?:^|[|;&] )(?P<keyword>[a-z][\w-]*)| (?P<key>--?[a-zA-Z][\w-]*)`)
	settingsTokens = lazyRegexp(`(?m)(?:^| )(?P<comment>#.*)|(?P<string>` + quotedString + `)` +
		`|^(?P<keyword>\[.*\])|^[ -]*(?P<key>[\w.-]+)(?:=|: |:$)`)
)

// codeBlock returns the HTML for a fenced code block.
func codeBlock(language, code string) string {
	code = strings.TrimSuffix(code, "\n")
	var body string
	if language == "" && strings.HasPrefix(code, "$ ") {
		language = "console"
	}
	switch language {
	case "console":
		body = highlightTranscript(code)
	case "hcl":
		body = highlight(hclTokens(), code)
	case "json":
		body = highlight(jsonTokens(), code)
	case "sh":
		body = highlight(shellTokens(), code)
	case "yaml", "ini":
		body = highlight(settingsTokens(), code)
	default:
		body = template.HTMLEscapeString(code)
	}
	return `<div class="code"><pre tabindex="0"><code>` + body + "</code></pre></div>\n"
}

// highlightTranscript marks the commands, so that the copy button can leave out the prompts and the output.
func highlightTranscript(code string) string {
	lines := strings.Split(code, "\n")
	for i, line := range lines {
		if command, ok := strings.CutPrefix(line, "$ "); ok {
			lines[i] = span("prompt", "$ ") + `<span class="command">` + highlight(shellTokens(), command) + "</span>"
		} else {
			lines[i] = span("output", line)
		}
	}
	return strings.Join(lines, "\n")
}

// highlight converts code to HTML with syntax highlighting. It resumes after the matching group rather than the whole
// match, so a pattern can look ahead without consuming input.
func highlight(tokens *regexp.Regexp, code string) string {
	var out strings.Builder
	for m := tokens.FindStringSubmatchIndex(code); m != nil; m = tokens.FindStringSubmatchIndex(code) {
		// Find the group that has matched. m holds a start and an end for each group, or -1 if it has not matched.
		group := 1
		for m[2*group] < 0 {
			group++
		}
		start, end := m[2*group], m[2*group+1]
		out.WriteString(template.HTMLEscapeString(code[:start]) + span(tokens.SubexpNames()[group], code[start:end]))
		code = code[end:]
	}
	return out.String() + template.HTMLEscapeString(code)
}

func span(class, text string) string {
	return `<span class="` + class + `">` + template.HTMLEscapeString(text) + "</span>"
}
