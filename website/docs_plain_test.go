package website

import (
	"regexp"
	"strings"
	"testing"
)

// TestEveryMarkdownLinkWorks starts at /llms.txt, and follows every link as a coding agent would.
func TestEveryMarkdownLinkWorks(t *testing.T) {
	s, links := New(false), regexp.MustCompile(`\]\(([^)#\s]+)[^)\s]*\)`)
	seen := map[string]bool{}
	for queue := []string{indexURL}; len(queue) > 0; queue = queue[1:] {
		for _, m := range links.FindAllStringSubmatch(request(s, "GET", queue[0]).Body.String(), -1) {
			to := m[1]
			if seen[to] || strings.Contains(to, "://") {
				continue
			}
			seen[to] = true
			if !strings.HasPrefix(to, "/docs/") {
				t.Errorf("%s has the relative link %s", queue[0], to)
				continue
			}
			w := request(s, "GET", to)
			isPage := w.Header().Get("Content-Type") == "text/markdown; charset=utf-8"
			if w.Code != 200 || isPage != strings.HasSuffix(to, ".md") {
				t.Errorf("%s links to %s, which returns %d %v", queue[0], to, w.Code, w.Header())
			}
			if isPage {
				queue = append(queue, to)
			}
		}
	}
	for _, name := range PageNames() {
		if !seen["/docs/"+name+".md"] {
			t.Errorf("no link leads to %s", name)
		}
	}
}

func TestIndexHasTheFormatOfLLMsTxt(t *testing.T) {
	const title, summary, prose = `^# .+\n\n`, `> .+\n\n`, `([^#\n].*\n)+`
	const sections = `(\n## .+\n\n(- \[.+\]\(\S+\): .+\n)+)+$`
	w := request(New(false), "GET", indexURL)
	if !regexp.MustCompile(title+summary+prose+sections).Match(w.Body.Bytes()) ||
		w.Header().Get("Content-Type") != "text/plain; charset=utf-8" {
		t.Errorf("got %v\n%s", w.Header(), w.Body)
	}
}

func TestRelink(t *testing.T) {
	for source, want := range map[string]string{
		"[`web[2]`](../reference/limits.md#a)": "[`web[2]`](/docs/limits.md#a)",
		"[two\nlines](nodes.md) [b](#c)":       "[two\nlines](/docs/nodes.md) [b](#c)",
		"![UI](../../screenshots/job.png)":     "![UI](/docs/assets/images/job.png)",
		"[design](../../../fsm/DESIGN.md)":     "design (`fsm/DESIGN.md`)",
		"[a](https://a.test/b.md) f[T](x)":     "[a](https://a.test/b.md) f[T](x)",
	} {
		if got := relink(source, "guides"); got != want {
			t.Errorf("%q became %q, want %q", source, got, want)
		}
	}
}
