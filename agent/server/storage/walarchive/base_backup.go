package walarchive

import (
	"context"

	"cube/internal/lib/pgwal"
)

const maxLabel = 4 << 10 // bytes; a real one has about 250

// BaseBackup is the period in which the files of a running database may be copied. PostgreSQL ties it to a session, so
// after a crash, a restart or a lost connection, Stop fails. See "Making a Base Backup Using the Low Level API" in its
// manual.
type BaseBackup struct {
	session *connection
	stop    string // the call that ends it
	start   pgwal.LSN
}

// StartBackup makes a checkpoint, and returns when the copying may begin. The caller must call Close. Unlike the other
// methods, it may be called at any time, because it has a session of its own.
func (d *Database) StartBackup(ctx context.Context) (*BaseBackup, error) {
	session, err := d.config.Instance.connectSQL(ctx, d.about, forBackup)
	if codeOf(err) == codeTooManyConnections { // max_wal_senders only has room for the log.
		session, err = d.config.Instance.connectSQL(ctx, d.about, forSQL)
	}
	if err != nil {
		return nil, err
	}
	b := &BaseBackup{session: session}
	if err := b.begin(ctx); err != nil {
		b.Close()
		return nil, err
	}
	return b, nil
}

func (b *BaseBackup) begin(ctx context.Context) error {
	var renamed bool
	err := b.session.query(ctx, `SELECT current_setting('server_version_num')::int >= 150000,
		count(set_config(name, '0', false)) FROM pg_settings
		WHERE name IN ('statement_timeout', 'transaction_timeout', 'idle_session_timeout')`, &renamed)
	if err != nil {
		return err
	}
	// A spread checkpoint would take minutes, in which a restored database has no protection. The end doesn't wait for
	// archive_command, which is the user's own and may be broken.
	start := "pg_backup_start('cube', fast => true)"
	b.stop = "pg_backup_stop(wait_for_archive => false)"
	if !renamed {
		start = "pg_start_backup('cube', fast => true, exclusive => false)"
		b.stop = "pg_stop_backup(exclusive => false, wait_for_archive => false)"
	}
	// The replay checks the first page of the segment that it starts in.
	return b.session.query(ctx, "SELECT (lsn - '0/0') - file_offset FROM "+start+" lsn, pg_walfile_name_offset(lsn)",
		&b.start)
}

// Stop returns what the copied files need to start, without the Layout. The span has every commit from before the call.
func (b *BaseBackup) Stop(ctx context.Context) (pgwal.Span, error) {
	s := pgwal.Span{Start: b.start}
	var tablespaces bool
	err := b.session.query(ctx, "SELECT lsn - '0/0', labelfile, spcmapfile <> '' FROM "+b.stop,
		&s.End, &s.Label, &tablespaces)
	validLabel := s.Label != "" && len(s.Label) <= maxLabel
	switch {
	case err != nil:
		return s, err
	case tablespaces:
		return s, errTablespace
	case !validLabel || s.Start != s.Start.Page() || s.Start >= s.End:
		return s, errProtocol
	}
	return s, nil
}

// Close ends the session, and with it a backup that wasn't stopped.
func (b *BaseBackup) Close() {
	_ = b.session.close() // The last command has reported any failure.
}
