package cli

import (
	"flag"
	"io"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestReorder(t *testing.T) {
	for _, c := range []struct {
		line      string
		flags     string
		rest      string
		complains string
	}{
		{"web.hcl -detach -timeout 3s", "-detach -timeout 3s", "web.hcl", ""},
		{"-timeout=3s web.hcl --detach=false", "-timeout=3s --detach=false", "web.hcl", ""},
		{"-n -1 -", "-n -1", "-", ""},
		{"-detach -- -web.hcl -timeout", "-detach", "-web.hcl -timeout", ""},
		{"web.hcl -timeout", "", "", "flag -timeout requires a value"},
		{"web.hcl -timout 3s", "", "", "unknown flag -timout"},
		{"web.hcl --frobnicate", "", "", "unknown flag -frobnicate"},
	} {
		f := flag.NewFlagSet("", flag.ContinueOnError)
		f.SetOutput(io.Discard)
		f.Bool("detach", false, "")
		f.Duration("timeout", 0, "")
		f.Int("n", 0, "")
		flags, rest, err := reorder(f, strings.Fields(c.line), false)
		if c.complains != "" {
			if err == nil || err.Error() != c.complains {
				t.Errorf("%s: %v, want %q", c.line, err, c.complains)
			}
			continue
		}
		if err != nil || strings.Join(flags, " ") != c.flags || strings.Join(rest, " ") != c.rest {
			t.Errorf("%s: flags %q, rest %q, %v", c.line, flags, rest, err)
		}
		if err := setFlags(f, flags); err != nil {
			t.Errorf("%s: %v", c.line, err)
		}
	}
}

// Flags and arguments can be mixed in any order. None may be lost, and both must keep their order.
func TestReorderLosesNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		f := flag.NewFlagSet("", flag.ContinueOnError)
		f.Bool("b", false, "")
		f.String("s", "", "")
		var line, wantFlags, wantRest []string
		for range rapid.IntRange(0, 8).Draw(t, "n") {
			switch rapid.IntRange(0, 2).Draw(t, "kind") {
			case 0:
				line, wantFlags = append(line, "-b"), append(wantFlags, "-b")
			case 1:
				v := rapid.SampledFrom([]string{"x", "-b", "--", ""}).Draw(t, "value")
				line, wantFlags = append(line, "--s", v), append(wantFlags, "--s", v)
			case 2:
				a := rapid.SampledFrom([]string{"a", "-", "b c"}).Draw(t, "argument")
				line, wantRest = append(line, a), append(wantRest, a)
			}
		}
		flags, rest, err := reorder(f, line, false)
		if err != nil || !slices.Equal(flags, wantFlags) || !slices.Equal(rest, wantRest) {
			t.Fatalf("%q became %q and %q (%v)", line, flags, rest, err)
		}
	})
}
