package api

import "testing"

func TestMentions(t *testing.T) {
	const none = -1
	tests := []struct {
		variable, value string
		port            int
	}{
		{"DATABASE_URL", "postgres://shop:secret@main_db:5432/shop", 5432},
		{"DATABASE_URL", "postgres://main-db/shop?sslmode=disable", 0},
		{"SERVERS", "postgres:5433", 5433},
		{"DB_HOST", "postgres", 0},
		{"UPSTREAM", "postgres:5433", 5433},
		{"DB_USER", "postgres", none},
		{"DB_IMAGE", "postgres:18", none},
		{"DATABASE_URL", "postgres://postgres:5432@elsewhere/postgres", none},
		{"DATABASE_URL", "postgres://main-db.example.com:5432", none},
	}
	for _, test := range tests {
		db := &Task{Name: "main-db", Aliases: []string{"postgres"}}
		j := &Job{Tasks: []*Task{db, {Name: "web", Env: map[string]string{test.variable: test.value}}}}
		port := none
		for _, m := range j.Mentions() {
			port = m.Port
		}
		if port != test.port {
			t.Errorf("%s=%s: got port %d, want %d", test.variable, test.value, port, test.port)
		}
	}
}
