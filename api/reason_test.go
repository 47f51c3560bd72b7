package api

import (
	"strings"
	"testing"
	"time"
)

func TestReasonParts(t *testing.T) {
	exit := NewReason("exit", 3)
	r := JoinReasons(NewReason("part", "proxy", exit), NewReason("restart", 2, 10*time.Second),
		NewReason("said", "a\nb\x1fc "))
	parts := ReasonParts(r)
	if len(parts) != 3 {
		t.Fatalf("%d parts in %q", len(parts), r)
	}
	if parts[0].Args[0] != "proxy" || parts[0].Args[1] != string(exit) {
		t.Errorf("the nested reason is %q", parts[0].Args)
	}
	if got := strings.Join(parts[1].Args, ","); got != "2,10s" {
		t.Errorf("arguments are %s", got)
	}
	if got := parts[2].Args[0]; got != "a b c" {
		t.Errorf("external text is stored as %q", got)
	}
	if ReasonParts("") != nil {
		t.Error("the zero reason has parts")
	}
}

func TestLimitReason(t *testing.T) {
	long := NewReason("said", strings.Repeat("ä", MaxReasonArg))
	if n := len(ReasonParts(long)[0].Args[0]); n > MaxReasonArg ||
		!strings.HasSuffix(ReasonParts(long)[0].Args[0], "...") {
		t.Errorf("an argument has %d bytes", n)
	}
	first := NewReason("first")
	if got := LimitReason(JoinReasons(first, long), 100); got != first {
		t.Errorf("limited to %q", got)
	}
	if got := LimitReason(long, 100); len(got) > 100 || !strings.HasSuffix(ReasonParts(got)[0].Args[0], "ä...") {
		t.Errorf("limited to %q", got)
	}
}

// TestAttackNestedReason would take years if the work multiplied with each level of nesting. A compromised node could
// write such a reason to the log.
func TestAttackNestedReason(t *testing.T) {
	for _, code := range []string{"a", strings.Repeat("a", 600)} {
		r := ""
		for range 100 {
			r = code + string(argStart) + escaper.Replace(r) + string(partEnd)
			if got := LimitReason(Reason(r), MaxStatusMessage); len(got) > MaxStatusMessage {
				t.Fatalf("got %d bytes", len(got))
			}
		}
	}
}
