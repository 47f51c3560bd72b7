package wording

import (
	"errors"
	"strings"
	"testing"

	"cube/api/reason"
)

func TestAFailedStartIsOneReadableSentence(t *testing.T) {
	hash := strings.Repeat("7628087508b022a1", 4)
	for _, c := range []struct{ raw, want string }{
		{"no response from Docker after 30s: context deadline exceeded", "no response from Docker after 30s"},
		{"image app@sha256:" + hash + " cannot be pulled: failed to do request: context deadline exceeded",
			"image app@sha256:7628087508b0 cannot be pulled: timed out"},
		{"failed to create task for container: failed to create shim task: OCI runtime create failed: runc create " +
			"failed: unable to start container process: unable to find user ada", "unable to find user ada"},
		{`Get "http://r.test/v2/": dial tcp 192.0.2.1:80: connect: connection refused`,
			"cannot reach 192.0.2.1:80: connection refused"},
		{"dial tcp: lookup r.test on 192.0.2.1:53: no such host", "cannot reach r.test: no such host"},
		{"dial tcp: lookup r.test on 192.0.2.1:53: read udp 192.0.2.2:9->192.0.2.1:53: read: connection refused",
			"cannot reach r.test: connection refused"},
		{"image a:9 not found: manifest for a:9 not found: manifest unknown: manifest unknown", "image a:9 not found"},
		{`image a:9 not found: failed to resolve reference "r.test/a:9": r.test/a:9: not found`, "image a:9 not found"},
		{"wrong sha256: expected " + hash + ", got " + hash, "wrong sha256: expected 7628087508b0, got " + hash},
	} {
		if got := Reason(reason.StartFailed.New(errors.New(c.raw))); got != "start failed: "+c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}
