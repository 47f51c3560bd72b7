package floors

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"cube/internal/test/docstest"
)

var (
	codeBlock = regexp.MustCompile("(?ms)^```.*?^```")
	heading   = regexp.MustCompile(`(?m)^#+ (.+)$`)
	anchor    = regexp.MustCompile(`<a id="([^"]+)"`)
	link      = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	notInSlug = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

// TestLinks finds links in the documentation to files and headings that do not exist. The pages name many source files,
// so renaming one can break them.
func TestLinks(t *testing.T) {
	root := filepath.Join("..", "..", "..")
	pages := docstest.Pages(t, root)
	for _, name := range []string{"README.md", ".github/CONTRIBUTING.md", ".github/SECURITY.md"} {
		pages = append(pages, filepath.Join(root, name))
	}
	for _, page := range pages {
		for _, m := range link.FindAllStringSubmatch(prose(t, page), -1) {
			if strings.Contains(m[1], "://") {
				continue
			}
			path, fragment, _ := strings.Cut(m[1], "#")
			target := page
			if path != "" {
				target = filepath.Join(filepath.Dir(page), path)
			}
			if _, err := os.Stat(target); err != nil {
				t.Errorf("%s: the link to %s is broken: there is no such file", page, m[1])
				continue
			}
			if fragment != "" && !headings(prose(t, target))[fragment] {
				t.Errorf("%s: the link to %s is broken: the page has no such heading", page, m[1])
			}
		}
	}
}

// TestWalkNamesFunctions checks that the functions in the walk through the code are in the files that it links to.
func TestWalkNamesFunctions(t *testing.T) {
	const dir = "../../../website/docs/internals"
	function := regexp.MustCompile("\\[`(?:(\\w+)\\.)?(\\w+)`\\]\\(([^)]+\\.go)\\)")
	links := function.FindAllStringSubmatch(prose(t, filepath.Join(dir, "architecture.md")), -1)
	if len(links) == 0 {
		t.Fatal("architecture.md names no function")
	}
	for _, m := range links {
		declaration := "func " + m[2] + "("
		if m[1] != "" {
			declaration = m[1] + ") " + m[2] + "("
		}
		source, err := os.ReadFile(filepath.Join(dir, m[3]))
		if err != nil || !strings.Contains(string(source), declaration) {
			t.Errorf("architecture.md: %s: the file has no such function (%v)", m[0], err)
		}
	}
}

// prose returns a page without its code blocks.
func prose(t *testing.T, page string) string {
	t.Helper()
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	return codeBlock.ReplaceAllString(string(text), "")
}

// headings returns a page's valid link anchors. GitHub derives them from the headings.
func headings(page string) map[string]bool {
	found := map[string]bool{}
	for _, m := range heading.FindAllStringSubmatch(page, -1) {
		slug := notInSlug.ReplaceAllString(strings.ToLower(m[1]), "")
		found[strings.ReplaceAll(slug, " ", "-")] = true
	}
	for _, m := range anchor.FindAllStringSubmatch(page, -1) {
		found[m[1]] = true
	}
	return found
}
