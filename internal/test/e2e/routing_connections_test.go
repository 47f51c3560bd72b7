//go:build integration

package e2e

import (
	"bufio"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"testing"
	"time"

	"golang.org/x/net/websocket"

	"cube/api"
	"cube/internal/test/tier"
	"cube/internal/test/waittest"
)

func TestRoutingOfLongConnections(t *testing.T) {
	t.Parallel()
	r := newRouting(t)
	r.scenario("slow request during a stop", (*routing).slowRequest)
	r.scenario("websockets", (*routing).websocketsStay)
	r.scenario("stream during a drain", (*routing).streamDuringDrain)
}

func (r *routing) slowRequest(t *testing.T) {
	w := workload{name: "slow", args: abrupt}
	r.deploy(w)
	done := r.inFlight(r.outside(w, "/work?delay=8s")[0])
	r.does("task", "stop", w.name)
	a := <-done
	if a.err != nil {
		t.Error(a)
	}
	measured(t, "time from the response to the end of the stop", time.Since(a.ended), 3*time.Second)
}

// echoes writes a line and fails the test unless the line is echoed back.
func echoes(t *testing.T, to io.Writer, from io.Reader) {
	t.Helper()
	want := rand.Text() + "\n"
	if _, err := io.WriteString(to, want); err != nil {
		t.Fatal(err)
	}
	if got, err := bufio.NewReader(from).ReadString('\n'); got != want {
		t.Fatalf("sent %q, got %q, %v", want, got, err)
	}
}

func (r *routing) websocketsStay(t *testing.T) {
	w, other := workload{name: "chat", count: 2}, workload{name: "other"}
	r.deploy(w)
	config, err := websocket.NewConfig("ws://chat.test/websocket", "http://chat.test")
	if err != nil {
		t.Fatal(err)
	}
	var sockets []*websocket.Conn
	for i := range 50 {
		socket, err := websocket.NewClient(config, r.router.connect(t, "tcp", r.edges[i%2].bind+":80"))
		if err != nil {
			t.Fatal(err)
		}
		echoes(t, socket, socket)
		sockets = append(sockets, socket)
	}
	r.deploy(other)
	other.route = "sticky = true"
	r.replace(&other)
	for _, socket := range sockets {
		echoes(t, socket, socket)
	}
}

// streamDuringDrain keeps a gRPC-style stream open while its instance is moved.
func (r *routing) streamDuringDrain(t *testing.T) {
	w := workload{name: "grpc", args: abrupt, route: `protocol = "h2c"`}
	old := r.deploy(w)[0]
	edge := r.edges[0]
	if edge.name == old.NodeName {
		edge = r.edges[1]
	}
	transport := &http.Transport{DialContext: r.router.dial, Protocols: new(http.Protocols)}
	transport.Protocols.SetUnencryptedHTTP2(true)
	defer transport.CloseIdleConnections()
	ctx, cancel := context.WithTimeout(t.Context(), tier.Size(5*time.Minute, 15*time.Minute))
	defer cancel()
	open := func() (io.WriteCloser, *http.Response) {
		body, input := io.Pipe()
		request, _ := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+edge.bind+"/stream", body) // valid
		request.Host = w.host()
		request.Header = http.Header{"Content-Type": {"application/grpc"}, "Te": {"trailers"}, "Grpc-Timeout": {"1H"}}
		response, err := transport.RoundTrip(request)
		if err != nil || response.Header.Get("Grpc-Timeout") != "1H" {
			t.Fatalf("open a stream: %+v, %v", response, err)
		}
		return input, response
	}
	finish := func(input io.Closer, response *http.Response) {
		defer response.Body.Close()
		input.Close()
		if _, err := io.ReadAll(response.Body); err != nil || response.Trailer.Get("Grpc-Status") != "0" {
			t.Errorf("the stream ended with %v and the trailer %v", err, response.Trailer)
		}
	}
	input, response := open()
	talk := func(d time.Duration) {
		pace := time.Tick(d / 5)
		for range 5 {
			<-pace
			echoes(t, input, response.Body)
		}
	}
	talk(tier.Size(time.Millisecond, 10*time.Minute))

	r.does("node", "drain", "-detach", old.NodeName)
	r.awaitInstance(old, "told to stop", func(now *api.Allocation) bool { return now.Desired == api.DesiredStop })
	waittest.Eventually(r.t, "new streams go to the new instance", 20*time.Second, func() error {
		for range 20 {
			input, response := open()
			finish(input, response)
			if response.Header.Get("Instance") == old.ID {
				return fmt.Errorf("one went to %s", old.ID)
			}
		}
		return nil
	})
	talk(4 * time.Second) // longer than the instance would run without connections
	r.comesToSay(20*time.Second, "1 connection", "service", w.name)
	finish(input, response)
	r.awaitInstance(old, "stopped", func(now *api.Allocation) bool { return now.Phase.Terminal() })
}
