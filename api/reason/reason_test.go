package reason

import (
	"strings"
	"testing"
	"time"
)

func TestReasonParts(t *testing.T) {
	exit := New("exit", 3)
	r := Join(New("part", "proxy", exit), New("restart", 2, 10*time.Second),
		New("said", "a\nb\x1fc "))
	parts := Parts(r)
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
	if Parts("") != nil {
		t.Error("the zero reason has parts")
	}
}

func TestLimitReason(t *testing.T) {
	long := New("said", strings.Repeat("ä", MaxArg))
	if n := len(Parts(long)[0].Args[0]); n > MaxArg ||
		!strings.HasSuffix(Parts(long)[0].Args[0], "...") {
		t.Errorf("an argument has %d bytes", n)
	}
	first := New("first")
	if got := Limit(Join(first, long), 100); got != first {
		t.Errorf("limited to %q", got)
	}
	if got := Limit(long, 100); len(got) > 100 || !strings.HasSuffix(Parts(got)[0].Args[0], "ä...") {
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
			if got := Limit(Reason(r), 512); len(got) > 512 {
				t.Fatalf("got %d bytes", len(got))
			}
		}
	}
}
