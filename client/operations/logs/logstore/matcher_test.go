package logstore

import (
	"slices"
	"testing"

	"cube/api"
	"cube/api/logmerge"
	"cube/internal/protocol/rpc"
)

func TestSearchMatchesVisibleText(t *testing.T) {
	const colored, tabbed = "\x1b[1;31m\x1b[KERR\x1b[0mOR: full\r", "at\tmain \x1b[2J"
	s := New(t.TempDir(), Limits{})
	add(t, s, container("web", 0, "1 "+colored+"\n"))
	add(t, s, container("web", 1, "1 "+tabbed+"\n"))
	for grep, want := range map[string][]string{
		"^ERROR: full$": {colored}, "(?i)error": {colored}, "31": nil,
		`at\tmain`: {tabbed}, "at    main": {tabbed}, "  ": {tabbed}, "2J": {tabbed},
	} {
		if got, _ := find(t, s, "web", api.LogSearch{Grep: grep}); !slices.Equal(got, want) {
			t.Errorf("%q: got %q, want %q", grep, got, want)
		}
	}
}

func TestContextCrossesFilesButNotRuns(t *testing.T) {
	s, log := New(t.TempDir(), Limits{}), &growingLog{}
	for i, letter := range "abcdefghij" {
		log.print(int64(i+1), "1 "+string(letter))
		if i%3 == 1 {
			log.copyTo(t, s)
		}
	}
	add(t, s, container("web", 1, "1 x\n1 y\n"))
	for want, q := range map[string]api.LogSearch{
		"|b[c]d|h[i]j": {Grep: "c|i", Context: 1},
		"|b[c]de[f]g":  {Grep: "c|f", Context: 1},
		"|[a]b[c]de":   {Grep: "a|c", Context: 2},
		"|hi[j]":       {Grep: "j", Context: 2},
		"|de[f]gh":     {Grep: "a|e|f", Context: 2, Tail: 1},
		"|[x]y":        {Grep: "j|x", Context: 2, Tail: 1},
		"|d[e]f|x[y]":  {Grep: "a|e|y", Context: 1, Tail: 2},
		"[h][i]":       {Grep: "a|h|i", Tail: 2},
	} {
		entries, err := s.Search(t.Context(), rpc.LogSearch{Job: "web", LogSearch: q}, []Container{log.container()})
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for e := range logmerge.Merge([]logmerge.Found{{Entries: entries}}, q) { // as on the leader
			if e.StartsGroup {
				got += "|"
			}
			if !e.Context {
				e.Text = "[" + e.Text + "]"
			}
			got += e.Text
		}
		if got != want {
			t.Errorf("%q: got %s, want %s", q.Grep, got, want)
		}
	}
}
