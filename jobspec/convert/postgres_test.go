package convert

import (
	"maps"
	"strings"
	"testing"

	"cube/api"
)

func TestDockerfileWithPostgres(t *testing.T) {
	type files = map[string]string
	password := api.SecretPlaceholder("db-password")
	url := "://postgres:" + password + "@db/my_shop"
	for name, c := range map[string]struct{ files, env map[string]string }{
		"a URL in .env": {
			files{".env": "DB=postgres://me:p@s#s@localhost:5433/dev?sslmode=disable&password=x"},
			files{"DB": "postgres" + url + "?sslmode=disable"}},
		"a service in .env.example": {
			files{".env": "KEY=hush", ".env.example": "DATABASE_URL=postgresql+asyncpg://me@postgres/dev"},
			files{"DATABASE_URL": "postgresql+asyncpg" + url}},
		"several URLs": {
			files{".env": "DATABASE_URL=postgres:///dev\nDIRECT=postgres://[::1]/dev\nA=postgres://db/other\n" +
				"TEST_URL=postgres:///dev\nSTATS=postgres://stats.example.com/dev"},
			files{"DATABASE_URL": "postgres" + url, "DIRECT": "postgres" + url, "A": "postgres://db/other",
				"TEST_URL": "postgres:///dev", "STATS": "postgres://stats.example.com/dev"}},
		"libpq": {
			files{".env": "PGHOST=127.0.0.1"},
			files{"PGHOST": "db", "PGUSER": "postgres", "PGDATABASE": "my_shop", "PGPASSWORD": password}},
		"Python": {files{"requirements.txt": "psycopg2-binary==2.9"}, files{"DATABASE_URL": "postgresql" + url}},
		"Node":   {files{"package.json": `{"dependencies": {"pg": "^8"}}`}, files{"DATABASE_URL": "postgresql" + url}},
		"Ruby":   {files{"Gemfile": `gem "pg", "~> 1.1"`}, files{"DATABASE_URL": "postgresql" + url}},
		"Go": {
			files{"go.mod": "require github.com/jackc/pgx/v5 v5.7.0\n"},
			files{"DATABASE_URL": "postgresql" + url + "?sslmode=disable"}},
	} {
		c.files["Dockerfile"] = "FROM nginx" // It has a volume named data.
		j := initJob(t, "My Shop", "", c.files)
		web, db := j.Task("web"), j.Task("db")
		if db == nil || len(web.DependsOn) != 1 || db.Volumes[0].Source == web.Volumes[0].Source {
			t.Fatalf("%s: got\n%s", name, j.Source.HCL)
		}
		for variable, want := range c.env {
			if got := web.Env[variable]; got != want {
				t.Errorf("%s: %s is %q, want %q", name, variable, got, want)
			}
		}
	}
}

func TestDockerfileWithoutPostgres(t *testing.T) {
	for _, extra := range []map[string]string{
		{".env": "DATABASE_URL=postgres://me:x@db.example.com/shop", ".env.example": "DATABASE_URL=postgres://db/shop"},
		{".env": "DATABASE_URL=postgres://10.0.0.5/shop\nPGPASSWORD=x"},
		{".env": "DATABASE_URL=mysql://db.example.com/shop"},
		{".env": "PGHOST=db.example.com\nPGUSER=me"},
		{".env": "DB_HOST=db.example.com"},
		{".env": "PGP_KEY=x", "requirements.txt": "# psycopg"},
		{"requirements.txt": "", "go.mod": "require github.com/lib/pq v1.10.9 // indirect\n"},
		{"requirements.txt": "", "package.json": `{"scripts": {"postgres": "docker compose up"}}`},
	} {
		files := map[string]string{"Dockerfile": "FROM a", "requirements.txt": "psycopg"}
		maps.Copy(files, extra)
		if j := initJob(t, "shop", "", files); len(j.Tasks) != 1 || strings.Contains(j.Source.HCL, "DATABASE_URL") {
			t.Errorf("%v: got\n%s", extra, j.Source.HCL)
		}
	}
}
