package transcript

import (
	"io"
	"testing"

	"cube/api"
	"cube/internal/lib/share"
)

func TestBufferedLinesAreChargedToTheNamespace(t *testing.T) {
	var pool share.ByRoot
	pool.Take("blog", maxBuffered-1, share.Each(maxBuffered))
	read := func(namespace api.Root) (*Response, error) {
		r := NewResponse(io.Discard, api.LogRequest{Tail: 10})
		t.Cleanup(r.UseBudget(WithBudget(t.Context(), &pool, namespace)))
		return r, r.Add(Record{Stream: Stdout, Text: []byte("line\n")})
	}
	unread, _ := read("blog")
	if _, err := read("blog"); api.CodeOf(err) != api.CodeBusy {
		t.Errorf("above the limit: %v", err)
	}
	if _, err := read("shop"); err != nil {
		t.Errorf("another namespace: %v", err)
	}
	unread.EndHistory()
	if _, err := read("blog"); err != nil {
		t.Errorf("after the lines were read: %v", err)
	}
}
