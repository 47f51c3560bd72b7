package httpapi

import (
	"testing"

	"cube/api"
)

func TestLogStreamLimits(t *testing.T) {
	c := logStreamCounter{limit: maxLogStreams}
	var release func()
	for _, caller := range []string{"alice", "bob"} {
		for range maxLogStreamsPerAdmin {
			var err error
			release, err = c.acquire(caller, true)
			if err != nil {
				t.Fatalf("%s: %v", caller, err)
			}
		}
		if _, err := c.acquire(caller, true); api.CodeOf(err) != api.CodeBusy {
			t.Errorf("%s exceeds the limit for a caller: %v", caller, err)
		}
	}
	release()
	release()
	if got := c.byCaller.Total(); got != maxLogStreams-1 {
		t.Errorf("%d streams after one was closed twice", got)
	}
	for range maxLogStreams / 8 {
		if _, err := c.acquire("carol", false); err != nil {
			t.Fatalf("within carol's share: %v", err)
		}
	}
	if _, err := c.acquire("carol", false); api.CodeOf(err) != api.CodeBusy {
		t.Errorf("carol exceeds the limit for the server: %v", err)
	}
}

func TestTenantsGetFewerLogStreams(t *testing.T) {
	c := logStreamCounter{limit: maxLogStreams}
	for range maxLogStreamsPerAdmin {
		_, _ = c.acquire("eve", false)
	}
	if got := c.byCaller.Total(); got != maxLogStreamsPerCaller {
		t.Errorf("eve has %d streams, want %d", got, maxLogStreamsPerCaller)
	}
}
