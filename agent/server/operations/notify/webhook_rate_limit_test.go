package notify

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/fsm"
)

func TestFullQueueIsReported(t *testing.T) {
	m := fsm.New()
	m.Apply(1, &fsm.Command{Body: &fsm.SetSettings{Settings: api.Settings{Webhooks: []api.Webhook{{Name: "ops"}}}}})
	for i := range uint64(fsm.MaxNotifications + 7) {
		m.Apply(i+2, &fsm.Command{Body: submission(fmt.Sprint("j", i))})
	}
	w, s, now := Webhook{On: api.NotifyEvents()}, m.Snapshot(), time.Unix(1e9, 0)
	next := w.next(s.NotifyCursors()[0], s, now)
	if got := next.body; got.Dropped != 7 || !strings.Contains(got.Text, "dropped up to 7 events") {
		t.Errorf("first message: %+v", got)
	}
	const rateLimit = 60 // of the namespace
	for range rateLimit {
		next = w.next(next.cursor, s, now)
		if next.body.Event != "deployment-started" {
			t.Fatalf("got %+v", next.body)
		}
	}
	next = w.next(next.cursor, s, now)
	if next.body != nil || next.wait != rateWindow {
		t.Fatalf("over the limit: %+v", next)
	}
	summary := w.next(next.cursor, s, now.Add(rateWindow)).body
	if summary.Dropped != 0 || summary.Suppressed[api.NotifyDeploymentStarted] != fsm.MaxNotifications-rateLimit {
		t.Errorf("summary: %+v", summary)
	}
}

func TestEscapeMarkup(t *testing.T) {
	got := escapeMarkup("@here <!channel> [docs](http://evil) by root@vm & (@ALL)")
	want := "@\u200bhere &lt;!channel&gt; [docs] (http://evil) by root@vm &amp; (@\u200bALL)"
	if got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	for _, text := range []string{"@@all", "error: @@all", "error: @@@all", "root@@all", "_@all_"} {
		if got := escapeMarkup(text); strings.Contains(got, "@all") {
			t.Errorf("%q still has a mention: %q", text, got)
		}
	}
}

func TestMessageFitsEachChat(t *testing.T) {
	m := message{Text: "<node> [docs](http://evil) " + strings.Repeat("x", 3000)}.forChats()
	if !strings.HasPrefix(m.Text, "&lt;node&gt; [docs] (") || !strings.HasPrefix(m.Content, "<node> [docs] (") ||
		len(m.Content) > 2000 || string(m.Mentions) != `{"parse":[]}` {
		t.Errorf("got %+v", m)
	}
}
