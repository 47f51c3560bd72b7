package wording

import (
	"strings"
	"testing"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

func TestNodeTroubleIsPutIntoWordsByTheServer(t *testing.T) {
	for value, want := range map[reason.Reason]string{
		reason.Orphans.New(3, "a b", 2, []string{"a-0", "b-0"}): "3 containers (job a, job b) started before this " +
			"node's data directory was reset. To remove the first 2, run this on the node: docker rm -f a-0 b-0",
		reason.Unprotected.New(reason.AgentNotRoot.New()): "Start it with sudo. Until then, its instances' ports",
		"as an older agent says it":                       "reports: as an older agent says it",
		"\x1b[2J\x1e":                                     "[2J",
	} {
		n := &api.Node{Attributes: map[string]string{"container.trouble": string(value)}}
		model.SanitizeNode(n)
		got := NodeTroubleProblems(n, false)[0].Reason
		if !strings.Contains(got, want) || strings.ContainsAny(got, "\x1b\x1e\x1f") {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
