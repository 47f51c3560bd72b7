package micro

import (
	"bytes"
	"errors"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// TestRun checks that the output can be read by benchstat.
func TestRun(t *testing.T) {
	var out bytes.Buffer
	cfg := Config{Count: 2, Time: "10x", Only: regexp.MustCompile("^Diff$")}
	if err := Run(t.Context(), cfg, &out); err != nil {
		t.Fatal(err)
	}
	if n := strings.Count(out.String(), "BenchmarkDiff"); n != 2 || !strings.Contains(out.String(), "allocs/op") ||
		!strings.Contains(out.String(), "pkg: cube/client") {
		t.Errorf("%d lines in:\n%s", n, out.String())
	}
}

// TestBenchmarksExist checks that all benchmarks exist, so that nobody renames one without noticing.
func TestBenchmarksExist(t *testing.T) {
	for _, s := range Benchmarks() {
		name := regexp.MustCompile(`Benchmark\w+`).FindString(s.Name)
		out, err := exec.Command("grep", "-rlE", "func "+name+`\(`, "--include=*_test.go",
			"../../../../"+s.Package).CombinedOutput()
		if err != nil || len(out) == 0 {
			t.Errorf("%s: %s has no %s", s.Step, s.Package, name)
		}
	}
}

func TestParseCount(t *testing.T) {
	n, name, err := parseCount("BenchmarkX/a-2 \t 3\t 4 ns/op\n==1== I   refs:      167,168,345\n")
	if err != nil || n != 167168345 || name != "BenchmarkX/a-2" {
		t.Errorf("%d %q %v", n, name, err)
	}
	if _, _, err := parseCount("nothing\n"); err == nil {
		t.Error("accepted an output without a count")
	}
}

func TestValgrindError(t *testing.T) {
	failed := errors.New("exit status 4")
	text := "vex amd64->IR: unhandled instruction bytes: 0xF 0x1 0xF9\n==1== valgrind: Unrecognised instruction\n"
	err := valgrindError(failed, text)
	if !errors.Is(err, ErrUnknownInstruction) || !strings.HasSuffix(err.Error(), ": 0xF 0x1 0xF9") {
		t.Errorf("unsupported instruction: %v", err)
	}
	if err := valgrindError(failed, "--- FAIL: BenchmarkX\n"); !errors.Is(err, failed) {
		t.Errorf("failed benchmark: %v", err)
	}
}
