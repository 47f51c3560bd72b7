package backup

import (
	"slices"
	"testing"
	"time"
)

// allAuthentic parses a file list as if every complete backup had the cluster's key.
func allAuthentic(files ...string) []entry {
	entries := parseFileList(files)
	for i, e := range entries {
		entries[i].authentic = e.verified()
	}
	return entries
}

func TestRetentionOnlyDeletesItsOwnSeries(t *testing.T) {
	own := series{"aaaaaaaa", "1"}
	files := []string{
		"cube-20270101-040000-aaaaaaaa-1.state.new", "cube-20270101-030000-aaaaaaaa-1.state", // failed attempts
		"cube-20270101-010000-aaaaaaaa-1.manifest", "cube-20270101-010000-aaaaaaaa-1.state",
		"cube-20270101-020000-aaaaaaaa-1.manifest", "cube-20270101-020000-aaaaaaaa-1.state", // the newest
		"cube-20260101-000000-aaaaaaaa-0.manifest", "cube-20260101-000000-aaaaaaaa-0.state", // from before a restore
		"cube-20260101-000000-aaaaaaaa-10.state", "cube-20260101-000000-bbbbbbbb-1.state",
		"cube-20270101-010000-aaaaaaaa-1.state.gpg", "cube-20279999-000000-aaaaaaaa-1.state", "cube-notes.manifest",
	}
	for keep, deleted := range map[int]int{1: 6, 2: 4, 3: 2, 48: 2} {
		got := slices.Sorted(slices.Values(expired(allAuthentic(files...), own, keep)))
		if want := slices.Sorted(slices.Values(files[:deleted])); !slices.Equal(got, want) {
			t.Errorf("keep = %d deletes %q, want %q", keep, got, want)
		}
	}
}

func TestNamesNeverGoBackward(t *testing.T) {
	existing := allAuthentic("cube-20270101-120000-aaaaaaaa-0.state", "cube-20270101-120000-aaaaaaaa-0.manifest",
		"cube-20270101-130000-aaaaaaaa-1.state", "cube-99991231-235959-aaaaaaaa-1.state")
	noon := time.Date(2027, 1, 1, 12, 0, 0, 500, time.UTC)
	for offset, want := range map[time.Duration]string{-time.Hour: "120001", 0: "120001", time.Hour: "130001"} {
		want = "cube-20270101-" + want + "-aaaaaaaa-1"
		if got := nextName(existing, series{"aaaaaaaa", "1"}, noon.Add(offset)); got != want {
			t.Errorf("at noon + %s: got %s, want %s", offset, got, want)
		}
	}
}
