package httpapi

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"cube/api"
	"cube/api/attach"
	"cube/internal/lib/httpio"
	"cube/internal/protocol/rpc"
)

// node is a worker that only runs commands.
type node struct{ rpc.Worker }

func (*node) Exec(ctx context.Context, id api.ID, r api.ExecRequest) (io.ReadWriteCloser, error) {
	if id == 0 {
		return nil, api.Errorf(api.CodeConflict, "not running")
	}
	return (&echo{}).Exec(ctx, fmt.Sprint(id), r)
}

// TestExec passes a command's input and output between a client and a node, through a server.
func TestExec(t *testing.T) {
	end := httptest.NewServer(rpc.NewWorkerHandler(&node{}))
	defer end.Close()
	hop := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		out := r.Clone(r.Context())
		out.RequestURI, out.URL.Scheme = "", "http"
		resp, err := redirect{end.URL}.RoundTrip(out)
		if err != nil {
			t.Error(err)
			return
		}
		httpio.ForwardUpgrade(w, r, resp)
	}))
	defer hop.Close()
	r := api.ExecRequest{Command: []string{"sh", "-c", "a b"}, TTY: true, Size: api.WindowSize{Rows: 3, Columns: 4}}
	sent := strings.Repeat("0123456789abcdef", 64<<10)
	for name, open := range map[string]func() (io.ReadWriteCloser, error){
		"person": func() (io.ReadWriteCloser, error) { return start(t, &echo{}).Exec(t.Context(), "5", r) },
		"worker": func() (io.ReadWriteCloser,
			error) {
			return rpc.NewWorker(redirect{end.URL}).Exec(t.Context(), 5, r)
		},
		"relay": func() (io.ReadWriteCloser,
			error) {
			return rpc.NewWorker(redirect{hop.URL}).Exec(t.Context(), 5, r)
		},
	} {
		conn, err := open()
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		var out, errs bytes.Buffer
		code, err := (&attach.Client{Stdin: strings.NewReader(sent), Stdout: &out, Stderr: &errs}).Run(t.Context(),
			conn)
		if code != 7 || err != nil || out.String() != sent {
			t.Errorf("%s: exit code %d, %v after %d of %d bytes", name, code, err, out.Len(), len(sent))
		}
		if want := `5 ["sh" "-c" "a b"] true {Rows:3 Columns:4}`; errs.String() != want {
			t.Errorf("%s: the command got %s, want %s", name, &errs, want)
		}
	}
}

func TestExecErrors(t *testing.T) {
	want := api.Errorf(api.CodeConflict, "web[0] is not running")
	_, err := start(t, &echo{err: want}).Exec(t.Context(), "a1", api.ExecRequest{Command: []string{"sh"}})
	if api.CodeOf(err) != want.Code || err.Error() != want.Message {
		t.Errorf("got %v (%s)", err, api.CodeOf(err))
	}
	s := httptest.NewServer(rpc.NewWorkerHandler(&node{}))
	defer s.Close()
	if _, err := rpc.NewWorker(redirect{s.URL}).Exec(t.Context(), 0,
		api.ExecRequest{Command: []string{"sh"}}); api.CodeOf(err) != api.CodeConflict {
		t.Errorf("error of a node: %v (%s)", err, api.CodeOf(err))
	}
	if _, err := start(t, &echo{}).Exec(t.Context(), "a1", api.ExecRequest{}); api.CodeOf(err) != api.CodeInvalid {
		t.Errorf("missing command: %v (%s)", err, api.CodeOf(err))
	}
}

// TestExecEndsWithItsConnection closes the client's connection without sending a message first.
func TestExecEndsWithItsConnection(t *testing.T) {
	ended := make(chan error, 1)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		httpio.ServeExec(w, r, func(ctx context.Context, _ api.ExecRequest) (io.ReadWriteCloser, error) {
			theirs, ours := net.Pipe()
			go attach.Serve(ctx, ours, func(ctx context.Context, c *attach.Command) (int, error) {
				fmt.Fprint(c.Stdout, "begun")
				<-ctx.Done()
				ended <- context.Cause(ctx)
				return -1, ctx.Err()
			})
			return theirs, nil
		})
	}))
	defer s.Close()
	conn, err := net.Dial("tcp", s.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	fmt.Fprintf(conn, "POST / HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: %s\r\nContent-Length: 18\r\n\r\n"+
		`{"Command":["sh"]}`, httpio.ProtocolExec)
	in := bufio.NewReader(conn)
	resp, err := http.ReadResponse(in, nil)
	if err != nil || resp.StatusCode != http.StatusSwitchingProtocols {
		t.Fatalf("%v, %v", resp, err)
	}
	if _, err := io.ReadFull(in, make([]byte, 10)); err != nil { // the frame type, the payload's length, and "begun"
		t.Fatal(err)
	}
	conn.Close()
	if err := <-ended; err == nil {
		t.Error("the command ended without a reason")
	}
}
