package rowtree

import (
	"slices"
	"testing"

	"github.com/tidwall/btree"
	"pgregory.net/rapid"
)

type row struct{ key, value int }

// firstThree returns the rows that a walk visits if it is stopped at the third.
func firstThree(walk func(row, func(row) bool), start row) (rows []row) {
	walk(start, func(r row) bool {
		rows = append(rows, r)
		return len(rows) < 3
	})
	return rows
}

func TestBehavesLikeTreeOfValues(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		tree := New(func(a, b *row) bool { return a.key < b.key })
		model := btree.NewBTreeG(func(a, b row) bool { return a.key < b.key })
		for step := range rapid.IntRange(1, 100).Draw(t, "steps") {
			r := row{rapid.IntRange(0, 20).Draw(t, "key"), step}
			before, rowsBefore := tree.Copy(), tree.Items()
			find, findInModel := tree.Get, model.Get
			switch rapid.SampledFrom([]string{"set", "get", "delete"}).Draw(t, "operation") {
			case "set":
				tree.Set(r)
				model.Set(r)
			case "delete":
				find, findInModel = tree.Delete, model.Delete
			}
			got, found := find(r)
			if want, exists := findInModel(r); got != want || found != exists {
				t.Fatalf("got %v, %v; want %v, %v", got, found, want, exists)
			}
			for name, rows := range map[string][2][]row{
				"Items":   {tree.Items(), model.Items()},
				"Copy":    {before.Items(), rowsBefore},
				"Ascend":  {firstThree(tree.Ascend, r), firstThree(model.Ascend, r)},
				"Descend": {firstThree(tree.Descend, r), firstThree(model.Descend, r)},
			} {
				if !slices.Equal(rows[0], rows[1]) {
					t.Fatalf("%s: got %v, want %v", name, rows[0], rows[1])
				}
			}
		}
	})
}
