package rest

import "testing"

func TestEveryRouteHasOneOperation(t *testing.T) {
	rows := map[Route]int{}
	for _, op := range operations() {
		rows[op.route]++
	}
	for _, r := range Routes() {
		if rows[r] != 1 {
			t.Errorf("%s has %d rows in openapi_operations.go, want 1", r.Pattern, rows[r])
		}
		delete(rows, r)
	}
	for r := range rows {
		t.Errorf("%s is not served", r.Pattern)
	}
}
