package edge

import (
	"encoding/json"
	"io"
	"strings"
	"testing"
	"testing/synctest"

	"cube/api"
	"cube/api/wording"
	"cube/client/network/edge/shortage"
	"cube/client/network/edge/stream"
	"cube/client/network/edge/table"
	"cube/internal/lib/budget"
)

func TestAShortageIsAProblemOfTheNodeUntilItIsOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		streams := stream.New(stream.Config{Budget: budget.New(budget.Config{Limit: 1 << 30})})
		p := &process{table: table.New(false), streams: streams, stopped: t.Context()}
		r, w := io.Pipe()
		defer r.Close()
		go p.streamStatus(json.NewEncoder(w))
		h := &handle{statuses: json.NewDecoder(r)}
		for _, want := range []bool{false, true, false} {
			latest, err := h.next()
			n := &api.Node{Attributes: map[string]string{}}
			(&Supervisor{status: latest}).Fingerprint(n)
			if err != nil || strings.Contains(wording.Attribute(n.Attributes["edge.trouble"]), "UDP flows") != want {
				t.Fatalf("got %v, %v", n.Attributes, err)
			}
			p.table.Shortages.Record(shortage.Flows)
		}
	})
}
