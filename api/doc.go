// Package api defines what users send and receive, with its defaults and validation. The types that only Cube's own
// parts exchange are in internal/model.
//
// It never performs I/O, reads the clock or generates random numbers. The same job structs are parsed from task files,
// stored in the Raft log and in snapshots, sent over HTTP and used by the scheduler, so no conversions are needed.
//
// Values read from the state store are shared and must be copied before being modified.
//
// Units: CPU in thousandths of a core, memory and disk in MiB, durations as time.Duration (nanoseconds in JSON), and
// times as time.Time (RFC 3339 in JSON).
package api
