package rpc

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/iotest"
)

func TestLogEndsUnexpectedly(t *testing.T) {
	repository := WithLog(http.NotFoundHandler(), func(_ context.Context, w io.Writer) { io.WriteString(w, "records") })
	log := OpenLog(t.Context(), repository)
	defer log.Close()
	if got, err := io.ReadAll(log); string(got) != "records" || err != io.ErrUnexpectedEOF {
		t.Fatalf("got %q and the error %v", got, err)
	}
}

// brokenLeader answers with a body that fails.
type brokenLeader struct{}

func (brokenLeader) RoundTrip(*http.Request) (*http.Response, error) {
	body := io.MultiReader(strings.NewReader("x"), iotest.ErrReader(errors.New("reset")))
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(body)}, nil
}

func TestBrokenLogDoesNotPanicInAServer(t *testing.T) {
	log := OpenLog(context.WithValue(t.Context(), http.ServerContextKey, &http.Server{}), proxyTo(brokenLeader{}))
	defer log.Close()
	if _, err := io.ReadAll(log); err != io.ErrUnexpectedEOF {
		t.Fatalf("got the error %v", err)
	}
}

func TestClosingALogEndsItsRequest(t *testing.T) {
	OpenLog(t.Context(), WithLog(nil, func(ctx context.Context, _ io.Writer) { <-ctx.Done() })).Close()
}
