package scale

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"

	"cube/api"
	"cube/internal/lib/signal"
	"cube/internal/tools/bench/load"
)

// chat is a webhook that counts the messages about problems. The caller must close it.
type chat struct {
	*httptest.Server
	messages, nodesDown atomic.Int64
}

func newChat() *chat {
	c := &chat{}
	c.Server = httptest.NewServer(c)
	return c
}

func (c *chat) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	var m struct{ Problems []struct{ Kind string } }
	_ = json.NewDecoder(r.Body).Decode(&m) // An invalid message makes awaitNodesDown fail.
	if len(m.Problems) > 0 {
		c.messages.Add(1)
	}
	for _, p := range m.Problems {
		if p.Kind == api.KindNodeDown {
			c.nodesDown.Add(1)
		}
	}
}

func (c *chat) subscribe(ctx context.Context, cluster api.ClusterSettings) error {
	settings, _, err := cluster.Settings(ctx, api.Query{})
	if err != nil {
		return err
	}
	settings.Webhooks = []api.Webhook{{Name: "chat", URL: api.Credential(c.URL)}}
	_, err = cluster.ApplySettings(ctx, api.SettingsRequest{Settings: *settings}, api.WriteMeta{})
	return err
}

func (c *chat) awaitNodesDown(ctx context.Context, want int) error {
	for c.nodesDown.Load() < int64(want) {
		if !signal.Pause(ctx, load.PollInterval) {
			return fmt.Errorf("the webhook has heard of %d of %d nodes: %w", c.nodesDown.Load(), want, ctx.Err())
		}
	}
	return nil
}
