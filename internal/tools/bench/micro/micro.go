// Package micro runs the hot-path microbenchmarks and prints the results in benchstat format. If timings are too noisy
// to compare, it can count instructions with valgrind's cachegrind instead. perf stat would need hardware counters,
// which most virtual machines do not have.
package micro

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
)

// Benchmark describes a single microbenchmark.
type Benchmark struct {
	Step    string // lifecycle step being measured
	Package string // package path relative to the module root
	Name    string // value passed to go test -bench
	// Few and Many are the iteration counts for a short run and a long run. Taking the difference between their
	// instruction counts cancels out startup and setup costs. Benchmarks that stop the timer inside their loop can't be
	// measured this way, because cachegrind would also count the untimed work. For those, both fields are 0.
	Few, Many int
}

// Benchmarks returns a benchmark for each step in an instance's lifecycle, in order.
func Benchmarks() []Benchmark {
	return []Benchmark{
		{"Schedule", "scheduler", "^BenchmarkSchedule$/^(binpack|constraints)$/^1x1000$", 2, 12},
		{"encode a plan", "fsm", "^BenchmarkEncodePlan$", 10, 60},
		{"Apply a plan", "fsm", "^BenchmarkCommitPlan$", 0, 0},
		{"Diff", "client/instance", "^BenchmarkDiff$", 100, 2100},
		{"Apply statuses", "fsm", "^BenchmarkUpdateStatuses$", 0, 0},
		{"encode a response", "agent/httpapi", "^BenchmarkEncodeAllocations$", 2, 12},
		{"persist", "fsm", "^BenchmarkPersist$", 1, 3},
		{"restore", "fsm", "^BenchmarkRestore$", 1, 3},
		{"memory", "fsm", "^BenchmarkMemory$", 0, 0},
	}
}

// Config configures a benchmark run.
type Config struct {
	Count        int    // runs per benchmark; benchstat needs 10
	Time         string // value passed to go test -benchtime
	Only         *regexp.Regexp
	Instructions bool // count instructions instead of measuring time
}

// Run runs the benchmarks and writes their output to out.
func Run(ctx context.Context, cfg Config, out io.Writer) error {
	dir, err := os.MkdirTemp("", "cube-bench-")
	if err != nil {
		return fmt.Errorf("failed to create a directory: %w", err)
	}
	defer os.RemoveAll(dir) // dir only holds test binaries
	if cfg.Instructions {
		if _, err := exec.LookPath("valgrind"); err != nil {
			return fmt.Errorf("counting instructions requires valgrind (apt-get install valgrind): %w", err)
		}
	}
	for _, s := range Benchmarks() {
		if cfg.Only != nil && !cfg.Only.MatchString(s.Step) {
			continue
		}
		binary := filepath.Join(dir, path.Base(s.Package)+".test")
		if err := compile(ctx, s.Package, binary); err != nil {
			return err
		}
		if cfg.Instructions {
			err = s.count(ctx, binary, cfg.Count, out)
		} else {
			err = s.measure(ctx, binary, cfg, out)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", s.Step, err)
		}
	}
	return nil
}

// compile builds the test binary for pkg if it has not been built yet.
func compile(ctx context.Context, pkg, binary string) error {
	if _, err := os.Stat(binary); err == nil {
		return nil
	}
	cmd := exec.CommandContext(ctx, "go", "test", "-c", "-o", binary, "cube/"+pkg)
	if text, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("failed to compile the tests of %s: %w\n%s", pkg, err, text)
	}
	return nil
}

func (s Benchmark) measure(ctx context.Context, binary string, cfg Config, out io.Writer) error {
	cmd := exec.CommandContext(ctx, binary, "-test.run", "^$", "-test.bench", s.Name, "-test.benchmem", "-test.count",
		strconv.Itoa(cfg.Count), "-test.benchtime", cfg.Time)
	var text bytes.Buffer
	cmd.Stdout = io.MultiWriter(out, &text)
	cmd.Stderr = cmd.Stdout // The same writer is never called concurrently.
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("failed to run the benchmark: %w\n%s", err, text.Bytes())
	}
	return nil
}

// count prints the number of instructions per iteration.
func (s Benchmark) count(ctx context.Context, binary string, runs int, out io.Writer) error {
	if s.Many == 0 {
		fmt.Fprintf(out, "# %s: not counted, because the benchmark stops its timer inside the loop\n", s.Step)
		return nil
	}
	fmt.Fprintf(out, "pkg: cube/%s\n", s.Package)
	for range runs {
		few, name, err := s.instructions(ctx, binary, s.Few)
		if err != nil {
			return err
		}
		many, _, err := s.instructions(ctx, binary, s.Many)
		if err != nil {
			return err
		}
		fmt.Fprintf(out, "%s\t%d\t%.0f instructions/op\n", name, s.Many-s.Few, float64(many-few)/float64(s.Many-s.Few))
	}
	return nil
}

// ErrUnknownInstruction indicates that instruction counting is not supported on this machine.
var ErrUnknownInstruction = errors.New("valgrind encountered an unsupported CPU instruction")

// instructions runs the benchmark n times under cachegrind. If it has several variants, only the first one is counted.
func (s Benchmark) instructions(ctx context.Context, binary string, n int) (count int64, name string, err error) {
	first := strings.NewReplacer("(binpack|constraints)", "binpack").Replace(s.Name)
	cmd := exec.CommandContext(ctx, "valgrind",
		"--tool=cachegrind", "--cache-sim=no", "--cachegrind-out-file=/dev/null", binary,
		"-test.run", "^$", "-test.bench", first, "-test.benchtime", strconv.Itoa(n)+"x", "-test.cpu", "1")
	cmd.Env = append(os.Environ(),
		// Garbage collection is nondeterministic and would skew the count.
		"GOGC=off",
		// Stop the Go runtime from using rdtscp, which it otherwise executes on lock contention. Valgrind always
		// advertises this instruction but can only run it if the host CPU supports it. The setting makes x/sys/cpu
		// print a harmless warning about an unknown option.
		"GODEBUG=cpu.rdtscp=off")
	text, err := cmd.CombinedOutput()
	if err != nil {
		return 0, "", valgrindError(err, string(text))
	}
	return parseCount(string(text))
}

// valgrindError builds a descriptive error from valgrind's output.
func valgrindError(err error, text string) error {
	if _, after, ok := strings.Cut(text, "unhandled instruction bytes: "); ok {
		instruction, _, _ := strings.Cut(after, "\n")
		return fmt.Errorf("%w: %s", ErrUnknownInstruction, instruction)
	}
	return fmt.Errorf("failed to run the benchmark under valgrind: %w\n%s", err, text)
}

// parseCount extracts the instruction count and benchmark name from the combined output.
func parseCount(text string) (count int64, name string, err error) {
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, "Benchmark") {
			name = strings.Fields(line)[0]
		}
		if _, after, ok := strings.Cut(line, "I   refs:"); ok {
			digits := strings.ReplaceAll(strings.TrimSpace(after), ",", "")
			count, err = strconv.ParseInt(digits, 10, 64)
			if err != nil {
				return 0, "", fmt.Errorf("failed to read valgrind's count: %w", err)
			}
		}
	}
	if count == 0 || name == "" {
		return 0, "", fmt.Errorf("instruction count or benchmark name missing from output:\n%s", text)
	}
	return count, name, nil
}
