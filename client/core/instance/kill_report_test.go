package instance

import (
	"strings"
	"testing"

	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
)

func TestLongMessageKeepsKillReport(t *testing.T) {
	long := reason.Check.New(strings.Repeat("a", 120), strings.Repeat("b", 380))
	got := killReport{Cause: reason.Rebooted.New(), Times: 1}.appendTo(long)
	if len(got) > api.MaxStatusMessage || !strings.HasSuffix(wording.Reason(got), "lost power") {
		t.Errorf("the message has %d bytes: %s", len(got), wording.Reason(got))
	}
}
