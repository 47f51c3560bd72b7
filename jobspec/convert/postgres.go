package convert

import (
	"cmp"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/hashicorp/hcl/v2/hclsyntax"

	"cube/jobspec/shell"
)

const (
	postgresSecret = "db-password"
	databaseURL    = "DATABASE_URL"
)

// postgresUse says how a project connects to a PostgreSQL database that Cube should run.
type postgresUse struct {
	evidence Finding
	urls     map[string]connectionURL // by variable
	libpq    bool                     // the project uses PGHOST and its relatives
}

// connectionURL holds the parts of a database's URL. net/url would refuse many passwords that drivers accept.
type connectionURL struct{ scheme, host, database, query string }

// parseConnectionURL returns the zero value if text is no URL.
func parseConnectionURL(text string) connectionURL {
	m := regexp.MustCompile(`^([\w+]+)://(?:.*@)?(\[.*?\]|[^:/?]*)[^/?]*/?([^?]*)\??(.*)$`).FindStringSubmatch(text)
	if m == nil {
		return connectionURL{}
	}
	return connectionURL{scheme: m[1], host: m[2], database: m[3], query: m[4]}
}

func (u connectionURL) isPostgres() bool {
	kind, _, _ := strings.Cut(u.scheme, "+") // SQLAlchemy appends its driver.
	return kind == "postgres" || kind == "postgresql"
}

// inCluster returns an HCL expression for the same connection to the task "db". It only keeps the options that apply
// to any server.
func (u connectionURL) inCluster(database string) string {
	kept := slices.DeleteFunc(strings.Split(u.query, "&"), func(option string) bool {
		return !regexp.MustCompile(`^(sslmode=disable|schema=\w+)$`).MatchString(option)
	})
	query := strings.TrimSuffix("?"+strings.Join(kept, "&"), "?")
	return `"` + u.scheme + `://postgres:${secret("` + postgresSecret + `")}@db/` + database + query + `"`
}

// isOtherMachine reports whether a database's host is more than this machine, a socket or a Compose service.
func isOtherMachine(host string) bool {
	if address, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil {
		return !address.IsLoopback() && !address.IsUnspecified()
	}
	return strings.Contains(host, ".") && !strings.HasPrefix(host, "/")
}

// findPostgres returns nil if the project doesn't use PostgreSQL, or has a database elsewhere. env has the values of
// .env. The first file that says anything about the database decides.
func (c *conversion) findPostgres(env map[string]string) *postgresUse {
	const exampleFile = dotEnv + ".example"
	example := map[string]string{}
	text, _ := c.readFile(exampleFile)
	_, _ = shell.ParseEnvFile(text, example, func(name string) (string, bool) { return example[name], true })
	for _, file := range []struct {
		name   string
		values map[string]string
	}{{dotEnv, env}, {exampleFile, example}} {
		if use := c.postgresInEnv(file.name, file.values); use != nil {
			return use
		}
		if namesOtherDatabase(file.values) {
			return nil
		}
	}
	return c.postgresDriver()
}

// postgresInEnv returns nil unless an env file's values lead to a PostgreSQL database on the developer's machine.
func (c *conversion) postgresInEnv(file string, values map[string]string) *postgresUse {
	use := &postgresUse{urls: map[string]connectionURL{}}
	names := slices.Sorted(maps.Keys(values))
	first := ""
	for _, name := range slices.Insert(names, 0, databaseURL) {
		u := parseConnectionURL(values[name])
		if !u.isPostgres() || isOtherMachine(u.host) {
			continue
		}
		// Tests empty their database, so a URL for another one must not lead to the app's.
		isForTests := strings.Contains(name, "TEST")
		isOtherDatabase := first != "" && u.database != use.urls[first].database
		if !isForTests && !isOtherDatabase {
			first = cmp.Or(first, name)
			use.urls[name] = u
		}
	}
	for _, name := range []string{"PGHOST", "PGDATABASE", "PGUSER", "PGPASSWORD", "PGPORT"} {
		if _, set := values[name]; set && !namesOtherDatabase(values) {
			first = cmp.Or(first, name)
			use.libpq = true
		}
	}
	if first == "" {
		return nil
	}
	text, _ := c.readFile(file)
	line, _ := findLine(text, `^\s*(?:export\s+)?(`+regexp.QuoteMeta(first)+`)\b`)
	use.evidence = Finding{File: file, Line: max(line, 1), What: printable(first),
		Why: `the project uses PostgreSQL, so the task "db" was added, with an empty database`}
	return use
}

// namesOtherDatabase reports whether an env file's values lead to a database that somebody else runs.
func namesOtherDatabase(values map[string]string) bool {
	for name, value := range values {
		u := parseConnectionURL(value)
		isDatabase := u.isPostgres() || name == databaseURL
		if isDatabase && isOtherMachine(u.host) {
			return true
		}
	}
	return slices.ContainsFunc([]string{"PGHOST", "POSTGRES_HOST", "DATABASE_HOST", "DB_HOST"},
		func(name string) bool { return isOtherMachine(values[name]) })
}

// postgresDriver guesses from the project's dependencies. It returns nil if none of them is a driver.
func (c *conversion) postgresDriver() *postgresUse {
	for _, d := range []struct{ file, pattern, query string }{
		{"requirements.txt", `(?i)^\s*(psycopg2?|asyncpg|pg8000)\b`, ""},
		{"package.json", `"(pg|pg-promise|postgres)"\s*:\s*"[~^>=]*(?:\d|\*|latest)`, ""},
		{"Gemfile", `^\s*gem\s+["'](pg)["']`, ""},
		// lib/pq insists on TLS by default. A line with a comment is an indirect dependency.
		{"go.mod", `(github\.com/(?:lib/pq|jackc/pgx))\S* v\S+\s*$`, "sslmode=disable"},
	} {
		text, _ := c.readFile(d.file)
		if line, driver := findLine(text, d.pattern); line > 0 {
			evidence := Finding{File: d.file, Line: line, What: driver,
				Why:     `this is a PostgreSQL driver, so the task "db" was added, and DATABASE_URL points at it`,
				Instead: "if the app needs no database, remove that task, depends_on and DATABASE_URL"}
			u := connectionURL{scheme: "postgresql", query: d.query}
			return &postgresUse{evidence: evidence, urls: map[string]connectionURL{databaseURL: u}}
		}
	}
	return nil
}

// findLine returns the number of the first line that matches, or 0, and the text of the pattern's first group.
func findLine(text, pattern string) (number int, group string) {
	re := regexp.MustCompile(pattern)
	for line := range strings.Lines(text) {
		number++
		if m := re.FindStringSubmatch(line); m != nil {
			return number, m[1]
		}
	}
	return 0, ""
}

// writePostgres adds the task "db" to a job, and points the app at it.
func (c *conversion) writePostgres(job, app *node, use *postgresUse) {
	c.findings = append(c.findings, use.evidence)
	database := strings.ReplaceAll(job.label, "-", "_")
	password := `secret("` + postgresSecret + `")`
	for _, name := range slices.Sorted(maps.Keys(use.urls)) {
		if hclsyntax.ValidIdentifier(name) {
			app.pairs("env", []pair{{name, use.urls[name].inCluster(database), 1}}, 1)
		}
	}
	if use.libpq {
		app.pairs("env", []pair{{"PGHOST", `"db"`, 1}, {"PGPORT", `"5432"`, 1}, {"PGDATABASE", quote(database), 1},
			{"PGUSER", `"postgres"`, 1}, {"PGPASSWORD", password, 1}}, 1)
	}
	app.block("depends_on", "db", 1)

	db := job.block("task", "db", 1)
	db.attr("image", `"postgres:18"`, 1)
	db.pairs("env", []pair{{"POSTGRES_DB", quote(database), 1}, {"POSTGRES_PASSWORD", password, 1}}, 1)
	db.block("port", "sql", 1).attr("to", "5432", 1)
	db.block("resources", "", 1).attr("memory", "512", 1)
	volume := db.block("volume", app.freeLabel("volume", "data"), 1)
	volume.attr("destination", `"/var/lib/postgresql"`, 1)
}
