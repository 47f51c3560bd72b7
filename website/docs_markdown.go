package website

import (
	"cmp"
	"fmt"
	"html/template"
	"path"
	"strings"
	"unicode"

	"github.com/yuin/goldmark/v2/ast"
	"github.com/yuin/goldmark/v2/extension"
	extast "github.com/yuin/goldmark/v2/extension/ast"
	"github.com/yuin/goldmark/v2/parser"
	"github.com/yuin/goldmark/v2/renderer/html"
	"github.com/yuin/goldmark/v2/text"
)

// section is a heading and everything up to the next heading.
type section struct {
	Level   int
	Anchor  string
	Heading string
	text    string // without markup
}

// markdown renders the files in docs/. They are also read on GitHub, so their links and anchors must work both there
// and on this site.
type markdown struct {
	parser   parser.Parser
	renderer html.Renderer
}

func newMarkdown() markdown {
	// The CSP forbids style attributes. Raw HTML is safe because the only input is our own documentation.
	table := extension.NewTableHTMLRenderer(extension.WithTableCellAlignMethod(extension.TableCellAlignAttribute))
	return markdown{
		parser:   parser.New(parser.WithExtensions(extension.NewTableParser(), extension.NewDefinitionListParser())),
		renderer: html.New(html.WithUnsafe(), html.WithExtensions(table, extension.NewDefinitionListHTMLRenderer())),
	}
}

// render sets the title, sections and body of p. The source comes from the given file below docs/.
func (m markdown) render(p *page, file string, source []byte) {
	root := m.parser.Parse(source)
	p.Sections = anchorSections(root, source)
	p.Title = p.Sections[0].Heading
	for _, n := range descendants(root) {
		switch n := n.(type) {
		case *ast.Heading:
			linkToItself(n, source)
		case *ast.Link:
			resolveLink(n, file, source)
		case *ast.Image:
			n.Destination = destination(imagesURL + path.Base(n.Destination.Value(source)))
		case *ast.CodeBlock:
			language, _ := n.Language(source)
			n.Parent().ReplaceChild(n, rawHTML(codeBlock(language, n.Value.Str(source))))
		case *extast.Table:
			labelCells(n, source)
			// With tabindex, a table that is wider than the screen can be scrolled with the keyboard.
			n.Parent().InsertBefore(n, rawHTML(`<div class="table" tabindex="0">`))
			n.Parent().InsertAfter(n, rawHTML("</div>\n"))
		}
	}
	var body strings.Builder
	_ = m.renderer.Render(&body, source, root) // Writing to a strings.Builder can't fail.
	p.Body = template.HTML(body.String())
}

// anchorSections assigns each heading the same ID that GitHub would, and returns the sections.
func anchorSections(root ast.Node, source []byte) []section {
	sections := []section{{}}
	uses := map[string]int{}
	for n := root.FirstChild(); n != nil; n = n.NextSibling() {
		heading, ok := n.(*ast.Heading)
		if !ok {
			sections[len(sections)-1].text += plainText(n, source) + " "
			continue
		}
		s := section{Level: heading.Level, Heading: plainText(n, source)}
		s.Anchor = slug(s.Heading)
		uses[s.Anchor]++
		if uses[s.Anchor] > 1 {
			s.Anchor = fmt.Sprint(s.Anchor, "-", uses[s.Anchor]-1)
		}
		heading.SetAttribute("id", literal(s.Anchor))
		sections = append(sections, s)
	}
	return sections[min(1, len(sections)-1):] // Pages begin with their title, so nothing precedes the first heading.
}

func slug(heading string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == ' ':
			return '-'
		case r == '-' || r == '_' || unicode.In(r, unicode.Letter, unicode.Number, unicode.Mark):
			return unicode.ToLower(r)
		}
		return -1
	}, heading)
}

func linkToItself(h *ast.Heading, source []byte) {
	if id, ok := h.Attribute("id"); ok && h.Level > 1 {
		h.InsertBefore(h.FirstChild(), rawHTML(`<a href="#`+id.Value(source)+`">`))
		h.AppendChild(rawHTML("</a>"))
	}
}

// labelCells copies each column's header to its cells, because a row's cells are stacked vertically on phones.
func labelCells(table *extast.Table, source []byte) {
	for _, row := range descendants(table) {
		if row.Kind() != extast.KindTableRow {
			continue
		}
		header := table.FirstChild().FirstChild()
		for cell := row.FirstChild(); cell != nil && header != nil; cell = cell.NextSibling() {
			cell.SetAttribute("data-label", literal(plainText(header, source)))
			header = header.NextSibling()
		}
	}
}

// resolveLink rewrites a link to another Markdown file so that it points to the corresponding page. The source code
// isn't part of the site, so links to source files are replaced with the file name.
func resolveLink(link *ast.Link, from string, source []byte) {
	target := link.Destination.Value(source)
	if strings.Contains(target, "://") {
		return
	}
	file, anchor, _ := strings.Cut(target, "#")
	file = path.Join(path.Dir(from), cmp.Or(file, path.Base(from)))
	if strings.HasPrefix(file, "..") {
		name := sourceFile(plainText(link, source), path.Join("website/docs", file))
		link.Parent().ReplaceChild(link, rawHTML(name))
		return
	}
	name := strings.TrimSuffix(path.Base(file), ".md")
	url := strings.TrimSuffix("/docs/"+name+"#"+anchor, "#")
	if command, ok := commandURL(anchor); ok && name == commandsPage {
		url = command
	}
	link.Destination = destination(url)
}

func sourceFile(label, file string) string {
	code := "<code>" + template.HTMLEscapeString(file) + "</code>"
	if strings.ContainsAny(label, "/.") { // The label is already a file name.
		return code
	}
	return template.HTMLEscapeString(label) + " (" + code + ")"
}

func plainText(root ast.Node, source []byte) string {
	var out []byte
	for _, n := range descendants(root) {
		if _, ok := n.(ast.BlockNode); ok {
			out = append(out, ' ')
		}
		switch n := n.(type) {
		case *ast.CodeBlock:
			out = append(out, n.Value.Str(source)...)
		case *ast.CodeSpan:
			out = append(out, n.Value.Value(source)...)
		case *ast.AutoLink:
			out = append(out, n.Label.Value(source)...)
		case *ast.Text:
			out = append(out, n.Value.Value(source)...)
			if n.SoftLineBreak() {
				out = append(out, ' ')
			}
		}
	}
	return strings.Join(strings.Fields(string(out)), " ")
}

// descendants returns root and all nodes below it. Unlike ast.Walk, it lets the caller replace nodes while iterating.
func descendants(root ast.Node) []ast.Node {
	nodes := []ast.Node{root}
	for n := root.FirstChild(); n != nil; n = n.NextSibling() {
		nodes = append(nodes, descendants(n)...)
	}
	return nodes
}

func rawHTML(markup string) ast.Node { return ast.NewRawHTML(literal(markup)) }

// literal returns a value in which backslashes and entities have no special meaning.
func literal(s string) text.MultiLineValue { return text.NewMultiLineValue(s, text.IdentityDecoder) }

func destination(url string) text.SingleLineValue {
	return text.NewSingleLineValue(url, text.IdentityDecoder)
}
