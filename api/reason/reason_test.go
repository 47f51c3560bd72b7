package reason

import (
	"strings"
	"testing"
	"time"
)

func TestReasonParts(t *testing.T) {
	exit := encode("exit", 3)
	r := Join(encode("part", "proxy", exit), encode("restart", 2, 10*time.Second),
		encode("said", "a\nb\x1fc "))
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
	long := encode("said", strings.Repeat("ä", MaxArg))
	if n := len(Parts(long)[0].Args[0]); n > MaxArg ||
		!strings.HasSuffix(Parts(long)[0].Args[0], "...") {
		t.Errorf("an argument has %d bytes", n)
	}
	first := encode("first")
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

func TestParse(t *testing.T) {
	why := Exit.New(3, 0)
	if to, from, got, ok := RolledBack.Parse(RolledBack.New(4, 5, why)); to != 4 || from != 5 || got != why || !ok {
		t.Errorf("got %d, %d, %q, %v", to, from, got, ok)
	}
	for _, r := range []Reason{"", Join(Stopped.New(), why), encode(Exit.Code(), 3), encode(Exit.Code(), "x", 0)} {
		if _, _, ok := Exit.Parse(r); ok {
			t.Errorf("%q was parsed", r)
		}
	}
}
