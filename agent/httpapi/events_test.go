package httpapi

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"reflect"
	"testing"

	"cube/api"
)

func TestEvents(t *testing.T) {
	e := &echo{}
	c := start(t, e)
	after := uint64(4)
	want := api.EventRequest{Topics: []api.Topic{api.TopicJob, api.TopicNode}, Job: "a b", Node: "n/1", After: &after,
		Tail: 7, Follow: true}
	var got, sent []api.EventBatch
	keep := func(to *[]api.EventBatch) func(api.EventBatch) error {
		return func(b api.EventBatch) error { *to = append(*to, b); return nil }
	}
	err := c.Events(t.Context(), want, keep(&got))
	if api.CodeOf(err) != api.CodeUnavailable {
		t.Errorf("a followed stream that ends without an error: %v", err)
	}
	if !reflect.DeepEqual(e.sent, want) {
		t.Errorf("the server got the request %+v", e.sent)
	}
	if err := e.Events(t.Context(), want, keep(&sent)); err != nil || !reflect.DeepEqual(got, sent) {
		t.Errorf("%+v, %v; want %+v", got, err, sent)
	}

	got = nil
	if err := c.Events(t.Context(), api.EventRequest{Tail: -1}, keep(&got)); err != nil || len(got) != 2 ||
		!reflect.DeepEqual(e.sent, api.EventRequest{Tail: -1}) {
		t.Errorf("%d batches, %v; the server got %+v", len(got), err, e.sent)
	}
	if err := c.Events(t.Context(), api.EventRequest{Job: "cut"}, keep(&got)); api.CodeOf(err) != api.CodeTooOld {
		t.Errorf("slow reader: %v", err)
	}
	stop := errors.New("enough")
	if err := c.Events(t.Context(), api.EventRequest{}, func(api.EventBatch) error { return stop }); !errors.Is(err,
		stop) {
		t.Errorf("reader that stops: %v", err)
	}
	e.err = api.Errorf(api.CodeTooOld, "gone")
	if err := c.Events(t.Context(), api.EventRequest{}, keep(&got)); api.CodeOf(err) != api.CodeTooOld {
		t.Errorf("refused request: %v", err)
	}
}

func TestBadEventRequests(t *testing.T) {
	s := httptest.NewServer(ownerHandler(&echo{}))
	defer s.Close()
	for _, q := range []string{"index=x", "index=-1", "tail=x", "tail=-2"} {
		resp, err := http.Get(s.URL + "/v1/events?" + q)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != http.StatusBadRequest {
			t.Errorf("%s: %s", q, resp.Status)
		}
	}
}
