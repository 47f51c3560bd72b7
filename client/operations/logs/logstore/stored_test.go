package logstore

import (
	"os"
	"slices"
	"testing"

	"cube/internal/protocol/rpc"
	"cube/internal/test/storedtest"
)

func TestStoredFields(t *testing.T) {
	storedtest.KeepsFields(t, storedtest.Values{"file": file{}, "position": position{}, "loss": loss{}})
}

func TestLogsOfTheFirstRelease(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("testdata/21961ab5")); err != nil {
		t.Fatal(err)
	}
	entries, err := New(dir, Limits{Bytes: 1 << 20}).Search(t.Context(), rpc.LogSearch{Job: "shop", Created: 18}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if got := slices.Collect(entries); len(got) != 1 || got[0].Text != "version 1 has started" {
		t.Errorf("got %+v", got)
	}
}
