package fsm

import (
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// TestCounterTreeCopiesNeverChange checks that writing a row in place doesn't affect earlier copies.
func TestCounterTreeCopiesNeverChange(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		type view struct {
			tree counterTree[uint32, counters]
			want map[uint32]counters
		}
		writer := &view{newCounterTree[uint32, counters](), map[uint32]counters{}}
		views := []*view{writer}
		jobs := rapid.Uint32Range(0, 5)
		t.Repeat(map[string]func(*rapid.T){
			"set": func(t *rapid.T) {
				row := counters{job: jobs.Draw(t, "job"), live: rapid.Int32().Draw(t, "live")}
				writer.tree.Set(row)
				writer.want[row.job] = row
			},
			"delete": func(t *rapid.T) {
				job := jobs.Draw(t, "job")
				writer.tree.Delete(counters{job: job})
				delete(writer.want, job)
			},
			"copy": func(*rapid.T) { views = append(views, &view{writer.tree.Copy(), maps.Clone(writer.want)}) },
			"": func(t *rapid.T) {
				for i, v := range views {
					var want []counters
					for job := range uint32(6) {
						row, exists := v.want[job]
						if got, ok := v.tree.Get(job); got != row || ok != exists {
							t.Fatalf("view %d, job %d: got %+v (%t), want %+v (%t)", i, job, got, ok, row, exists)
						}
						if exists {
							want = append(want, row)
						}
					}
					if got := v.tree.Items(); !slices.Equal(got, want) {
						t.Fatalf("view %d has rows %+v, want %+v", i, got, want)
					}
				}
			},
		})
	})
}
