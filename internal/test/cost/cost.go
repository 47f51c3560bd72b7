// Package cost compares what tests have counted with counts.txt. Unlike times, counts don't depend on the host's speed,
// so a change shows its price in the diff of that file. A Series of counts shows whether a cluster leaks.
package cost

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "update the counts that have changed")

// Counts holds an amount for each kind of work. A missing kind counts as zero.
type Counts map[string]float64

// Minus returns what c has more than other.
func (c Counts) Minus(other Counts) Counts {
	difference := Counts{}
	for _, kind := range kinds(c, other) {
		difference[kind] = c[kind] - other[kind]
	}
	return difference
}

// Per divides the counts by n.
func (c Counts) Per(n float64) Counts {
	each := Counts{}
	for kind, amount := range c {
		each[kind] = amount / n
	}
	return each
}

// Without leaves out some kinds.
func (c Counts) Without(kinds ...string) Counts {
	rest := maps.Clone(c)
	for _, kind := range kinds {
		delete(rest, kind)
	}
	return rest
}

func kinds(a, b Counts) []string {
	all := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	slices.Sort(all)
	return slices.Compact(all)
}

// Tolerance says how far a count may be off: by a share of the expected amount or by Slack, whichever is more.
type Tolerance struct {
	Share, Slack float64
	Shares       map[string]float64 // replaces Share for some kinds
}

func (t Tolerance) margin(kind string, want float64) float64 {
	return max(cmp.Or(t.Shares[kind], t.Share)*want, t.Slack)
}

// Check fails the test if a count is above or below that in a section of counts.txt. With -rewrite, it updates such
// counts instead. The test's package must be next to this one.
func Check(t *testing.T, section string, got Counts, tolerance Tolerance) {
	t.Helper()
	const path = "../cost/counts.txt"
	file, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("counted:\n%s", formatSection(section, got))
	margin := tolerance.margin
	if *rewrite { // A count that stayed at the edge of its tolerance would fail now and then.
		margin = func(kind string, want float64) float64 { return tolerance.margin(kind, want) / 2 }
	}
	updated, changes, err := update(string(file), section, got, margin)
	if err != nil {
		t.Fatal(err)
	}
	if len(changes) == 0 {
		return
	}
	if !*rewrite {
		t.Errorf("[%s] differs from internal/test/cost/counts.txt. If you intend that, run 'make counts'.\n%s", section,
			strings.Join(changes, "\n"))
		return
	}
	if err := os.WriteFile(path, []byte(updated), 0o644); err != nil {
		t.Fatal(err)
	}
}

// CheckGrowth fails the test if the same work costs more in a large cluster than in a small one.
func CheckGrowth(t *testing.T, section string, small, large Counts, tolerance Tolerance) {
	t.Helper()
	t.Logf("counted:\n%s", formatSection(section+", in the large cluster", large))
	for _, kind := range kinds(small, large) {
		if large[kind]-small[kind] > tolerance.margin(kind, small[kind]) {
			t.Errorf("[%s] %s grows with the cluster, from %s to %s", section, kind, format(small[kind]),
				format(large[kind]))
		}
	}
}

// update replaces the counts of a section that are out of tolerance. It keeps the others, so a diff shows no noise.
func update(file, section string, got Counts,
	margin func(kind string, want float64) float64) (updated string, changes []string, err error) {
	sections := strings.Split(strings.TrimSpace(file), "\n\n")
	at := slices.IndexFunc(sections, func(s string) bool { return strings.HasPrefix(s, "["+section+"]") })
	if at < 0 {
		at = len(sections)
		sections = append(sections, "")
	}
	want := Counts{}
	for _, line := range strings.Split(sections[at], "\n")[1:] {
		amount, kind, _ := strings.Cut(strings.TrimSpace(line), "  ")
		want[kind], err = strconv.ParseFloat(amount, 64)
		if err != nil {
			return "", nil, fmt.Errorf("counts.txt has an invalid line: %q", line)
		}
	}
	for _, kind := range kinds(got, want) {
		if math.Abs(got[kind]-want[kind]) > margin(kind, want[kind]) {
			changes = append(changes, fmt.Sprintf("%s: %s, was %s", kind, format(got[kind]), format(want[kind])))
			want[kind] = got[kind]
		}
	}
	sections[at] = formatSection(section, want)
	return strings.Join(sections, "\n\n") + "\n", changes, nil
}

func formatSection(section string, c Counts) string {
	lines := []string{"[" + section + "]"}
	for _, kind := range kinds(c, nil) {
		if amount := format(c[kind]); amount != "0" && amount != "-0" {
			lines = append(lines, fmt.Sprintf("%9s  %s", amount, kind))
		}
	}
	return strings.Join(lines, "\n")
}

// format rounds to three digits, and to at most one decimal.
func format(amount float64) string {
	rounded, _ := strconv.ParseFloat(fmt.Sprintf("%.3g", math.Round(amount*10)/10), 64) // It is a number.
	return strconv.FormatFloat(rounded, 'f', -1, 64)
}
