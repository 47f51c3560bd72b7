package walarchive

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5/pgproto3"

	"cube/internal/model"
)

// These queries have limits, because each database takes a session, and each table takes locks until the end.
const (
	listDatabases = `SELECT datname FROM pg_database WHERE datallowconn AND NOT datistemplate AND datconnlimit <> -2
		ORDER BY oid DESC LIMIT 20`
	// The role and the time limits that the user has set are meant for the app.
	readTables = `SET role = none; SELECT count(set_config(name, '0', false)) FROM pg_settings
		WHERE name IN ('statement_timeout', 'transaction_timeout', 'lock_timeout');
		DO $$ DECLARE t regclass; BEGIN
		FOR t IN SELECT oid FROM pg_class WHERE relkind = 'r' AND relpersistence = 'p' ORDER BY relpages DESC LIMIT 200
		LOOP EXECUTE format('SELECT * FROM ONLY %s LIMIT 100', t); END LOOP; END $$`
)

// ReadTables reads the first rows of the largest tables in each database. It returns the first error.
func ReadTables(ctx context.Context, i Instance) error {
	about, err := i.describe(ctx)
	if err != nil {
		return err
	}
	sql, err := i.connectSQL(ctx, about, forSQL)
	if err != nil {
		return err
	}
	defer sql.close()
	var databases []string
	err = sql.run(ctx, listDatabases, maxAnswer, func(m pgproto3.BackendMessage) {
		if row, ok := m.(*pgproto3.DataRow); ok && len(row.Values) == 1 {
			databases = append(databases, string(row.Values[0]))
		}
	})
	if err != nil {
		return err
	}
	for _, name := range databases {
		// pg_hba.conf may keep Cube out of some databases. That says nothing about their data.
		if err := i.readTablesOf(ctx, about, name); err != nil && !IsRefusal(err) {
			return fmt.Errorf("database %.63q: %w", model.SanitizeText(name), err)
		}
	}
	return nil
}

func (i Instance) readTablesOf(ctx context.Context, about description, database string) error {
	sql, err := i.connect(ctx, about, forSQL, database)
	if err != nil {
		return err
	}
	defer sql.close()
	return sql.query(ctx, readTables)
}
