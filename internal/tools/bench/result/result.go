// Package result collects a scenario's metrics and writes them as a table or as JSON.
package result

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
)

// Result is the result of one run. Its methods are not safe for concurrent use.
type Result struct {
	Scenario   string            `json:"scenario"`
	Machine    Machine           `json:"machine"`
	Parameters map[string]string `json:"parameters"`
	Metrics    []Metric          `json:"metrics"`
	Notes      []string          `json:"notes,omitempty"` // context for interpreting the metrics
}

// Metric is one measured value.
type Metric struct {
	Name  string  `json:"name"`
	Value float64 `json:"value"`
	Unit  string  `json:"unit"`
}

// New returns an empty result for this machine.
func New(scenario string) *Result {
	return &Result{Scenario: scenario, Machine: currentMachine(), Parameters: map[string]string{}}
}

// Set records a parameter of the run.
func (r *Result) Set(name string, value any) { r.Parameters[name] = fmt.Sprint(value) }

// Note adds an explanatory note to the result.
func (r *Result) Note(format string, args ...any) {
	r.Notes = append(r.Notes, fmt.Sprintf(format, args...))
}

// Add adds a metric.
func (r *Result) Add(name string, value float64, unit string) {
	r.Metrics = append(r.Metrics, Metric{Name: name, Value: value, Unit: unit})
}

// Metric returns the metric with the given name.
func (r *Result) Metric(name string) (f Metric, ok bool) {
	i := slices.IndexFunc(r.Metrics, func(f Metric) bool { return f.Name == name })
	if i < 0 {
		return Metric{}, false
	}
	return r.Metrics[i], true
}

// Table writes the result as a table.
func (r *Result) Table(w io.Writer) error {
	var b strings.Builder
	fmt.Fprintf(&b, "%s on %s\n", r.Scenario, r.Machine)
	for i, name := range slices.Sorted(maps.Keys(r.Parameters)) {
		if i > 0 {
			b.WriteString(", ")
		}
		fmt.Fprintf(&b, "%s %s", name, r.Parameters[name])
	}
	if len(r.Parameters) > 0 {
		b.WriteString("\n")
	}
	b.WriteString("\n")
	table := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	for _, f := range r.Metrics {
		fmt.Fprintln(table, f.Name+"\t"+strings.TrimSpace(formatNumber(f.Value)+" "+f.Unit))
	}
	if err := table.Flush(); err != nil {
		return fmt.Errorf("failed to write the table: %w", err)
	}
	for _, n := range r.Notes {
		fmt.Fprintf(&b, "\n* %s", n)
	}
	if len(r.Notes) > 0 {
		b.WriteString("\n")
	}
	if _, err := io.WriteString(w, b.String()); err != nil {
		return fmt.Errorf("failed to write the table: %w", err)
	}
	return nil
}

// Save writes the result as JSON to the file at path, overwriting any existing file.
func (r *Result) Save(path string) error {
	f, err := os.Create(path)
	if err != nil {
		return fmt.Errorf("failed to save the result: %w", err)
	}
	e := json.NewEncoder(f)
	e.SetIndent("", "  ")
	if err := errors.Join(e.Encode(r), f.Close()); err != nil {
		return fmt.Errorf("failed to save the result: %w", err)
	}
	return nil
}

// formatNumber formats a number with three significant digits. Integers and large numbers are written in full.
func formatNumber(v float64) string {
	a := math.Abs(v)
	switch {
	case v == math.Trunc(v) || a >= 1000:
		return strconv.FormatFloat(v, 'f', 0, 64)
	case a >= 100:
		return strconv.FormatFloat(v, 'f', 0, 64)
	case a >= 10:
		return strconv.FormatFloat(v, 'f', 1, 64)
	case a >= 1:
		return strconv.FormatFloat(v, 'f', 2, 64)
	}
	return strconv.FormatFloat(v, 'g', 3, 64)
}
