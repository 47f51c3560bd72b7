package rpc

import (
	"fmt"
	"testing"

	"cube/api"
	"cube/internal/model"
)

// BenchmarkReport encodes and decodes a report with 1,000 statuses.
func BenchmarkReport(b *testing.B) {
	report := &Report{Node: "n1", Ready: true}
	for i := range 1000 {
		report.Statuses = append(report.Statuses,
			model.AllocationStatus{ID: api.ID(i * 7), Seq: 3, Phase: api.PhaseRunning,
				StartedAt: 1_700_000_000_000 + int64(i), Message: "started"})
	}
	benchmarkLayout(b, len(report.Statuses), encodeReport(report), func() []byte { return encodeReport(report) },
		func(raw []byte) error { _, err := decodeReport(raw); return err })
}

// BenchmarkPollAnswer encodes and decodes a poll answer with 1,000 assignments.
func BenchmarkPollAnswer(b *testing.B) {
	answer := &PollAnswer{Epoch: 1, Index: 9}
	for i := range 1000 {
		answer.Assignments = append(answer.Assignments,
			model.Assignment{ID: api.ID(i * 7), Job: fmt.Sprint("web-", i/10),
				Version: 1, Task: "web", Slot: uint32(i % 10),
				Ports: []api.PortBinding{{Label: "http", Host: 20000 + i, To: 80}}})
	}
	benchmarkLayout(b, len(answer.Assignments), encodePollAnswer(answer),
		func() []byte { return encodePollAnswer(answer) },
		func(raw []byte) error { _, err := decodePollAnswer(raw); return err })
}

func benchmarkLayout(b *testing.B, rows int, raw []byte, encode func() []byte, decode func([]byte) error) {
	run := func(name string, f func() error) {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if err := f(); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*rows), "ns/row")
		})
	}
	run("encode", func() error { encode(); return nil })
	run("decode", func() error { return decode(raw) })
}
