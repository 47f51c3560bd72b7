package auditlog

import (
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"cube/api"
)

func TestRotationAndRecovery(t *testing.T) {
	l := Layout{Dir: t.TempDir(), Name: "audit", PerFile: 4, Keep: 2}
	var head api.AuditHead
	var lines []string
	verify := func() error {
		return l.Verify(t.Context(), head.Seq, map[uint64]string{head.Seq: head.Hash},
			func() uint64 { return head.Seq })
	}
	for i := range 30 {
		var line string
		line, head = head.Append(api.AuditEntry{Who: fmt.Sprint("u", i%2), Object: `,"Hash":"` + "\n"})
		lines = append(lines, line)
		if i%3 != 2 {
			continue
		}
		w := &Writer{Layout: l, NoSync: true} // as after a restart
		if err := errors.Join(w.Append(lines, head), verify()); err != nil {
			t.Fatalf("entry %d: %v", head.Seq, err)
		}
		path := l.path(l.fileOf(head.Seq))
		if info, err := os.Stat(path); err != nil || (i < 29 && os.Truncate(path, info.Size()-9) != nil) {
			t.Fatal("cannot cut the last line short", err)
		}
	}
	if files, _ := l.files(); fmt.Sprint(files) != "[17 21 25 29]" {
		t.Errorf("files: %v", files)
	}
	after := func(n uint64) *uint64 { return &n }
	for want, q := range map[string]api.AuditQuery{
		"26 28 30 true": {Who: "u1"}, "24 25 26 true": {After: after(23)}, "30 false": {After: after(29)},
		"false": {After: after(1<<64 - 1)}, "too_old": {After: after(19)},
	} {
		q.Limit = 3
		page, err := l.Search(t.Context(), q, head.Seq)
		got := string(api.CodeOf(err))
		if err == nil {
			for _, e := range page.Entries {
				got += fmt.Sprint(e.Seq, " ")
			}
			got += fmt.Sprint(page.More)
		}
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	var damage *Damage
	if err := errors.Join(os.Remove(l.path(21)), verify()); !errors.As(err, &damage) || damage.Seq != 21 {
		t.Errorf("deleting the oldest file: %v", err)
	}
}

func TestAttackFloodingTheLog(t *testing.T) {
	w := &Writer{Layout: Layout{Dir: t.TempDir(), Name: "audit", PerFile: 2, Keep: 1, MinAge: time.Hour}, NoSync: true}
	var head api.AuditHead
	flood := func(wantOldest uint64) {
		t.Helper()
		for range 20 {
			var line string
			line, head = head.Append(api.AuditEntry{Who: "eve"})
			if err := w.Append([]string{line}, head); err != nil {
				t.Fatal(err)
			}
		}
		files, _ := w.files()
		page, err := w.Search(t.Context(), api.AuditQuery{Limit: 100}, head.Seq)
		if err != nil || files[0] != wantOldest || page.Entries[0].Seq != wantOldest {
			t.Errorf("want entries from %d, got files %v and %+v, %v", wantOldest, files, page, err)
		}
	}
	flood(1)
	if err := os.Chtimes(w.path(1), time.Time{}, time.Now().Add(-2*time.Hour)); err != nil {
		t.Fatal(err)
	}
	flood(3)
}
