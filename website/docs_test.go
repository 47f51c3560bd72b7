package website

import (
	"encoding/json"
	"html"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"cube/internal/test/docstest"
)

// TestEveryLinkWorks starts at /docs and follows every link, including those to anchors, style sheets and scripts.
func TestEveryLinkWorks(t *testing.T) {
	s := New(true)
	links, ids := regexp.MustCompile(` (?:href|src)="([^"]*)"`), regexp.MustCompile(` id="([^"]*)"`)
	bodies := map[string]string{"/docs": request(s, "GET", "/docs").Body.String()}
	for queue := []string{"/docs"}; len(queue) > 0; queue = queue[1:] {
		from := &url.URL{Path: queue[0]}
		seen := map[string]bool{}
		for _, m := range ids.FindAllStringSubmatch(bodies[from.Path], -1) {
			if seen[m[1]] {
				t.Errorf("%s has the ID %q twice", from, m[1])
			}
			seen[m[1]] = true
		}
		for _, m := range links.FindAllStringSubmatch(bodies[from.Path], -1) {
			to, err := from.Parse(html.UnescapeString(m[1]))
			if err != nil {
				t.Fatalf("%s: %v", from, err)
			}
			if to.Host != "" {
				continue
			}
			if _, ok := bodies[to.Path]; !ok {
				w := request(s, "GET", to.Path)
				if w.Code != 200 {
					t.Errorf("%s links to %s, which returns %d", from, to, w.Code)
				}
				bodies[to.Path] = w.Body.String()
				if strings.HasPrefix(w.Header().Get("Content-Type"), "text/html") && !IsUI(to.Path) {
					queue = append(queue, to.Path)
				}
			}
			if to.Fragment != "" && !strings.Contains(bodies[to.Path], ` id="`+to.Fragment+`"`) {
				t.Errorf("%s links to %s, which has no such anchor", from, to)
			}
		}
	}
	for _, file := range docstest.Pages(t, "..") {
		name := strings.TrimSuffix(filepath.Base(file), ".md")
		if name != "README" && bodies["/docs/"+name] == "" {
			t.Errorf("add %s to the navigation in docs_navigation.go", file)
		}
	}
}

// TestCommandPagesKeepTheHelp checks that turning a command's help into a page doesn't lose or garble any of it.
func TestCommandPagesKeepTheHelp(t *testing.T) {
	source, err := fs.ReadFile(embedded, "docs/reference/commands.md")
	if err != nil {
		t.Fatal(err)
	}
	commands := regexp.MustCompile("(?s)\n### (cube [^\n]+).*?```\nUsage:(.*?)```").FindAllSubmatch(source, -1)
	if len(commands) < 80 {
		t.Fatalf("only %d commands", len(commands))
	}
	tags, formatting := regexp.MustCompile(`<[^>]*>`), regexp.MustCompile(`[\s':]|Options`)
	s := New(true)
	for _, m := range commands {
		page, _ := commandURL(slug(string(m[1])))
		got := html.UnescapeString(tags.ReplaceAllString(request(s, "GET", page).Body.String(), ""))
		got, want := formatting.ReplaceAllString(got, ""), formatting.ReplaceAllString(string(m[2]), "")
		if !strings.Contains(got, want) {
			t.Errorf("%s doesn't contain its help:\n%s\n%s", page, want, got)
		}
	}
}

func TestMarkdown(t *testing.T) {
	for source, want := range map[string]string{
		"## What Cube doesn't do":          `id="what-cube-doesnt-do"`,
		"## 1. Use `depends_on`, *or* not": `id="1-use-depends_on-or-not"`,
		"## Limits\n## Limits":             `id="limits-1"`,
		"[a](nodes.md#drain) [b](#c)":      `<a href="/docs/nodes#drain">a</a> <a href="/docs/page#c">b</a>`,
		"[a](commands.md#cube-task-run)":   `href="/docs/commands/task-run"`,
		"[http.go](../../agent/http.go)":   `<p><code>agent/http.go</code></p>`,
		"[design](../../fsm/DESIGN.md)":    `<p>design (<code>fsm/DESIGN.md</code>)</p>`,
		"| A | B |\n|-|-|\n| 1 | 2 |":      `<td data-label="B">2</td>`,

		"```hcl agent\njob \"a\" {\n```": `<span class="keyword">job</span> <span class="string">&#34;a&#34;</span> {`,
		"```hcl\nn = 2 # <b>\n```": `<span class="key">n</span> = <span class="number">2</span> ` +
			`<span class="comment"># &lt;b&gt;</span>`,
		"```hcl\nu = \"http://a#b\"\n```": `<span class="string">&#34;http://a#b&#34;</span>`,
		"```json\n{\"A\": true}\n```":     `<span class="key">&#34;A&#34;</span>: <span class="number">true</span>`,
		"```console\n$ ls\n<b>\n```": `<span class="command"><span class="keyword">ls</span></span>` + "\n" +
			`<span class="output">&lt;b&gt;</span>`,
	} {
		var p page
		newMarkdown().render(&p, "page", []byte("# Title\n"+source))
		if !strings.Contains(string(p.Body), want) {
			t.Errorf("%q: got %s, want %s", source, p.Body, want)
		}
	}
}

func TestSearch(t *testing.T) {
	s := New(true)
	search := func(query string) (results []searchResult) {
		w := request(s, "GET", "/docs/search?q="+url.QueryEscape(query), "Accept: application/json")
		if err := json.Unmarshal(w.Body.Bytes(), &results); err != nil || results == nil {
			t.Fatalf("%q: got %d %s", query, w.Code, w.Body)
		}
		return results
	}
	for query, want := range map[string]string{
		"how do I add machines": "/docs/nodes#add-a-machine", "cron": "/docs/scheduled-jobs",
		"Secrets": "/docs/secrets", "lost server": "/docs/cluster-recovery",
		"depends_on": "/docs/task-file#depends_on", "cube node drain": "/docs/commands/node-drain",
		"systemd": "/docs/install#start-agents-with-systemd", "https": "/docs/https",
		"rollb": "/docs/updates", "kubernetes": "/docs/comparison#kubernetes-and-k3s",
		"uninstall":      "/docs/daily-tasks#uninstall-cube-from-a-machine",
		"github actions": "/docs/ci#github-actions-pipeline", "port forward": "/docs/commands/task-port-forward",
		"basic auth": "/docs/routes#password-basic-auth-allowed-addresses-and-rate-limit",
	} {
		if got := search(query); len(got) == 0 || got[0].URL != want {
			t.Errorf("%q: got %+v, want %s first", query, got[:min(3, len(got))], want)
		}
	}
	if got := search("KillMode"); len(got) == 0 || !strings.Contains(got[0].Snippet, "KillMode") {
		t.Errorf("the snippet doesn't show the match: %+v", got)
	}
	for _, query := range []string{"", "volume xyzzy", "\x00\xff"} {
		if got := search(query); len(got) > 0 {
			t.Errorf("%q: got %+v", query, got)
		}
	}
	if body := request(s, "GET", `/docs/search?q="><img>`).Body.String(); strings.Contains(body, "<img>") {
		t.Errorf("the query is not escaped: %s", body)
	}
}

func TestVisitorsCostLittle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(true)
		search := func() int { return request(s, "GET", "/docs/search?q=xyzzy").Code }
		for range searchBurst {
			search()
		}
		if code := search(); code != 429 {
			t.Errorf("one search too many got %d", code)
		}
		time.Sleep(time.Second)
		if code := search(); code != 200 {
			t.Errorf("a later search got %d", code)
		}
		whole := request(s, "GET", "/docs").Body.Len()
		if got := request(s, "GET", "/docs", "Range: bytes="+strings.Repeat("0-0,", 1000)).Body.Len(); got != whole {
			t.Errorf("a request with many ranges got %d bytes, want the page's %d", got, whole)
		}
	})
}

func TestDocsPaths(t *testing.T) {
	s := New(false)
	for path, want := range map[string]int{
		"/": 302, "/docs/": 200, "/docs/nodes.md": 200, "/docs/nodes/": 302, "/docs/gone": 404,
		"/docs/gone.md": 404, "/docs/nodes.html.md": 404, "/docs/commands/task-run.md": 302, "/llms.txt": 200,
		"/docs/assets/pages.html": 404, "/docs/assets/tokens.css": 200,
		"/docs/search?q=" + strings.Repeat("a", maxQueryBytes+1): 400,
	} {
		if w := request(s, "GET", path); w.Code != want || strings.Contains(w.Body.String(), `"/ui/"`) {
			t.Errorf("%s: got %d, want %d and no link to the UI, which is off", path, w.Code, want)
		}
	}
}

// TestLinksFromUI finds links in the UI's source to pages and headings that don't exist.
func TestLinksFromUI(t *testing.T) {
	s, links, found := New(true), regexp.MustCompile(`["'](/docs/[\w/-]+)(?:#([\w-]+))?["']`), 0
	err := filepath.WalkDir("ui/src", func(file string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		source, err := os.ReadFile(file)
		for _, m := range links.FindAllStringSubmatch(string(source), -1) {
			found++
			if w := request(s, "GET", m[1]); w.Code != 200 || !strings.Contains(w.Body.String(), ` id="`+m[2]) {
				t.Errorf("%s: the link to %s is broken", file, m[0])
			}
		}
		return err
	})
	if err != nil || found == 0 {
		t.Errorf("found %d links: %v", found, err)
	}
}
