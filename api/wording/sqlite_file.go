package wording

import (
	"fmt"
	"path"

	"cube/api"
)

const (
	sqliteRisk       = "SQLite keeps commits in files beside it, which no backup would have, and which each restart would lose"
	sqliteCheckpoint = "To keep its data, first end its writes and run 'PRAGMA wal_checkpoint' in the running database"
)

// SQLiteFile refuses a writable mount of a single file that is a SQLite database. file is its name in the volume, and
// inUse says whether the volume has data.
func SQLiteFile(r api.VolumeRequest, file string, inUse bool) error {
	fix := "Move it into a directory, mount that directory instead, and point the program at the file there"
	switch {
	case r.Subpath != "" && inUse:
		fix = sqliteCheckpoint + ". Then mount the directory that holds it instead, and point the program at the file there"
	case r.Subpath != "":
		fix = "Mount the directory that holds it instead, and point the program at the file there"
	case inUse:
		fix = fmt.Sprintf("%[1]s. Then mount its whole volume, and point the program at /sqlite/%[2]s. In a Compose file, that is %[3]s:/sqlite, with '%[3]s: {}' under the top-level volumes. In a task file, remove seed and set destination = \"/sqlite\"", sqliteCheckpoint, file, r.AsDeclared())
	}
	return refuseSQLite(r.Destination, fix)
}

// SQLiteHostFile is SQLiteFile for a host path.
func SQLiteHostFile(p api.HostPath) error {
	return refuseSQLite(p.Source,
		sqliteCheckpoint+". Then mount the directory that holds it instead, and point the program at the file there")
}

func refuseSQLite(file, fix string) error {
	return api.Errorf(api.CodeInvalid, "%s is a SQLite database, and is mounted as a single writable file. %s. %s. If the program only reads it, mount it read-only", file, sqliteRisk, fix)
}

// MaybeSQLiteFile is like SQLiteFile for a file that is still empty, or that Cube can't read. It returns no warning
// unless the name suggests a database.
func MaybeSQLiteFile(job, file string) []api.Problem {
	switch path.Ext(file) {
	case ".db", ".db3", ".sqlite", ".sqlite3":
		return []api.Problem{JobWarning(job,
			fmt.Sprintf("%s looks like a SQLite database that is mounted as a single writable file. %s", file, sqliteRisk),
			"If it is one, mount a directory instead, and point the program at a file there.")}
	}
	return nil
}
