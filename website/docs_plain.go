package website

import (
	"fmt"
	"path"
	"strings"
)

// indexURL serves Index, at the place that https://llmstxt.org specifies.
const indexURL = "/llms.txt"

// Index lists the pages of the documentation as Markdown, in the format of llms.txt.
func Index() string {
	var b strings.Builder
	b.WriteString(`# Cube

> Cube is a container orchestrator in one binary. It runs task files, which are written in HCL, and Compose projects.

Task files resemble Nomad's jobs, but their keys differ, so look them up. If you are a coding agent, begin with the page
coding-agents. ` + "`cube docs coding-agents`" + ` prints it without a cluster, and so for every page.
`)
	for _, g := range navigation() {
		title := g.Title
		if g.folder == "internals" {
			title = "Optional" // In llms.txt, this marks what a reader can skip.
		}
		fmt.Fprintf(&b, "\n## %s\n\n", title)
		for _, e := range g.entries {
			fmt.Fprintf(&b, "- [%s](/docs/%s.md): %s\n", e.label, e.name, e.summary)
		}
	}
	return b.String()
}

// PageNames returns the names that Markdown accepts, in reading order.
func PageNames() (names []string) {
	for _, g := range navigation() {
		for _, e := range g.entries {
			names = append(names, e.name)
		}
	}
	return names
}

// Markdown returns the source of a page, such as "task-file". Its links lead to where an agent serves their targets.
func Markdown(name string) (text string, found bool) {
	for _, g := range navigation() {
		for _, e := range g.entries {
			if e.name == name {
				source, err := embedded.ReadFile("docs/" + g.file(e))
				return relink(string(source), g.folder), err == nil
			}
		}
	}
	return "", false
}

// fileLink matches a link to a file. Its groups are the mark of an image, the label, the file and the anchor.
var fileLink = lazyRegexp(`(!?)\[((?:[^\[\]]|\[[^\[\]]*\])*)\]\((\.\./[\w./-]*|[\w./-]+\.(?:md|svg|png))(#[^)]*)?\)`)

// relink does for Markdown what resolveLink does for HTML, since goldmark can't write Markdown.
func relink(source, folder string) string {
	return fileLink().ReplaceAllStringFunc(source, func(link string) string {
		m := fileLink().FindStringSubmatch(link)
		isImage, label, file, anchor := m[1] != "", m[2], path.Join(folder, m[3]), m[4]
		switch {
		case isImage:
			return "![" + label + "](" + imagesURL + path.Base(file) + ")"
		case strings.HasPrefix(file, ".."): // The source code isn't part of the site.
			return label + " (`" + path.Join("website/docs", file) + "`)"
		}
		return "[" + label + "](/docs/" + path.Base(file) + anchor + ")"
	})
}
