package cubetest

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"

	"cube/api"
	"cube/api/attach"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

// execSocket adapts an exec WebSocket to attach.Client. An error message from the server becomes a read error.
type execSocket struct {
	conn   *websocket.Conn
	unread bytes.Buffer
	failed *api.Error
}

func (s *execSocket) Read(p []byte) (int, error) {
	for s.unread.Len() == 0 {
		kind, data, err := s.conn.Read(context.Background())
		if err != nil {
			return 0, err
		}
		var message struct{ Error *api.Error }
		if kind == websocket.MessageBinary {
			s.unread.Write(data)
		} else if json.Unmarshal(data, &message) == nil && message.Error != nil {
			s.failed = message.Error
			return 0, s.failed
		}
	}
	return s.unread.Read(p)
}

func (s *execSocket) Write(p []byte) (int, error) {
	return len(p), s.conn.Write(context.Background(), websocket.MessageBinary, p)
}

func (s *execSocket) Close() error { return s.conn.CloseNow() }

func (c *Cluster) dialExec(a *Agent, id string, o websocket.DialOptions) (*websocket.Conn, *http.Response, error) {
	o.HTTPClient = &http.Client{Transport: bearer{c, a.IP + ":5555", ""}}
	return websocket.Dial(context.Background(), "ws://cube/v1/allocations/"+id+"/exec", &o)
}

// execLikeBrowser runs a command and describes how it ended.
func (c *Cluster) execLikeBrowser(a *Agent, token, id, command string, stdin io.Reader) string {
	conn, _, err := c.dialExec(a, id, websocket.DialOptions{HTTPHeader: http.Header{"Origin": {"http://cube"}}})
	if err != nil {
		return err.Error()
	}
	conn.SetReadLimit(64 << 10)
	request := api.ExecRequest{Command: strings.Fields(command), Stdin: stdin != nil}
	for _, message := range []any{struct{ Token string }{token}, request} {
		text, _ := json.Marshal(message)
		_ = conn.Write(context.Background(), websocket.MessageText, text) // The server may already have hung up.
	}
	var out bytes.Buffer
	socket := &execSocket{conn: conn}
	code, err := (&attach.Client{Stdin: stdin, Stdout: &out, Stderr: &out}).Run(context.Background(), socket)
	if socket.failed != nil {
		return fmt.Sprintf("%s: %s", socket.failed.Code, socket.failed.Message)
	}
	return fmt.Sprintf("exit %d, %v, %d bytes", code, err, out.Len())
}

func TestExecOverWebSocket(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 2)
		c.NodesReady(2, 30*time.Second)
		c.Submit(two)
		id := c.Runs("web", 2, 10*time.Second)[0].ID
		token := func(name string, role api.AccessRole, namespace string) string {
			return c.issued(c.Up().CreateToken(t.Context(),
				api.TokenRequest{Name: name, Role: role, Namespace: namespace}, api.WriteMeta{}))
		}
		developer := token("dev", api.RoleDeveloper, api.DefaultNamespace)
		viewer := token("viewer", api.RoleViewer, api.DefaultNamespace)
		neighbor := token("neighbor", api.RoleDeveloper, "shop")
		expect := func(what, got, want string) {
			t.Helper()
			if !strings.Contains(got, want) {
				t.Errorf("%s: got %q, want %q", what, got, want)
			}
		}
		for _, s := range c.Servers {
			input := strings.NewReader(strings.Repeat("x", 400_000)) // more than the flow control window
			expect(s.Name, c.execLikeBrowser(s, developer, id, "cat ; exit 3", input), "exit 3, <nil>, 400000 bytes")
			expect("no command", c.execLikeBrowser(s, developer, id, "", nil), "invalid: command is required")
			expect("no shell", c.execLikeBrowser(s, developer, id, "sh", nil), "exit 127, ")
			expect("wrong token", c.execLikeBrowser(s, "guess", id, "echo", nil), "unauthenticated: ")
			expect("viewer", c.execLikeBrowser(s, viewer, id, "echo", nil), "forbidden: ")
			expect("other namespace", c.execLikeBrowser(s, neighbor, id, "echo", nil), "not_found: ")
		}
		page, err := c.Up().AuditEntries(t.Context(), api.AuditQuery{Action: "instance.exec"})
		if err != nil {
			t.Fatal(err)
		}
		recorded := 0
		for _, e := range page.Entries {
			if strings.Contains(e.Who, "dev") && e.Object == "web[0]" && strings.Contains(e.Detail, "program=cat") {
				recorded++
			}
		}
		if recorded != len(c.Servers) {
			t.Errorf("%d sessions are in the audit log: %+v", recorded, page.Entries)
		}

		for _, s := range c.Servers {
			ended := make(chan string, 1)
			secret := token("brief-"+s.Name, api.RoleDeveloper, api.DefaultNamespace)
			go func() { ended <- c.execLikeBrowser(s, secret, id, "sleep 1h", nil) }()
			time.Sleep(5 * time.Second)
			if len(ended) > 0 {
				t.Fatalf("%s: ended early: %s", s.Name, <-ended)
			}
			c.revokeTokens("brief-" + s.Name)
			time.Sleep(5 * time.Second)
			if len(ended) == 0 {
				t.Fatalf("%s: the session has outlived its token", s.Name)
			}
		}

		start := time.Now()
		expect("idle", c.execLikeBrowser(c.Servers[0], developer, id, "sleep 5m ; echo ; sleep 1h", nil),
			"stopped after 30 minutes without input or output")
		if took := time.Since(start).Round(time.Minute); took != 35*time.Minute {
			t.Errorf("the idle session ended after %s", took)
		}
	})
}

func TestAttackExecFromAnotherWebsite(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 1, 0)
		for name, options := range map[string]websocket.DialOptions{
			"foreign origin": {HTTPHeader: http.Header{"Origin": {"http://evil.test"}}},
			"a task's port":  {HTTPHeader: http.Header{"Origin": {"http://cube:8080"}}},
			"sandbox":        {HTTPHeader: http.Header{"Origin": {"null"}}},
			"DNS rebinding":  {HTTPHeader: http.Header{"Origin": {"http://evil.test"}}, Host: "evil.test"},
		} {
			if _, resp, err := c.dialExec(c.Leader(), "3afe", options); resp == nil || resp.StatusCode != 403 {
				t.Errorf("%s: %v", name, err)
			}
		}
		if _, err := c.Up().Download(t.Context(), "/v1/allocations/3afe/exec"); api.CodeOf(err) != api.CodeInvalid {
			t.Errorf("without a WebSocket: %v", err)
		}
	})
}
