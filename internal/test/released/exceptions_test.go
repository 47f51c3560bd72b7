package released

import (
	"slices"
	"testing"
)

func TestOnlyTheChangelogExcuses(t *testing.T) {
	broken := map[string]error{"announced": ErrGone, "forgotten": ErrGone, "unannounced": ErrGone}
	excepted := map[string]string{"announced": "`a` is now `b`", "unannounced": "`c` is gone", "working": "`a`"}
	want := []string{
		`"forgotten" worked in the first release: it is gone`,
		"\"unannounced\" has an exception, but the changelog lacks \"`c` is gone\"",
		`"working" needs no exception`,
	}
	if got := judge(broken, excepted, "* `a` is\n  now `b`."); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
