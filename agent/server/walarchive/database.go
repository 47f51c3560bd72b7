package walarchive

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"cube/internal/lib/pgwal"
	"cube/internal/lib/stall"
)

// While the store is down, the log that waits for it may take one of backlogParts of the free disk space, within these
// limits in MiB. Beyond that, PostgreSQL gives up the slot.
const (
	backlogParts           = 5
	minBacklog, maxBacklog = 64, 4096
)

// Database reads a database's log with the replication protocol. It is not safe for concurrent use, and must be closed
// after an error.
//
// Unlike a replica, it only streams for a moment every few seconds. So commits don't wake a sender, a shutdown never
// waits for the store, and nothing is held in memory in between.
type Database struct {
	pgwal.Layout
	System uint64 // the identifier from initdb

	sql, replication *connection
	backlog          int64 // MiB; 0 if max_slot_wal_keep_size is set
	slot             string
}

// Connect checks that a database can be backed up continuously, and changes nothing. locate returns where the volume
// has a directory of the instance, or "" if any of it is outside. Errors include RefusedError and ErrStarting.
func Connect(ctx context.Context, i Instance, locate func(directory string) string) (*Database, error) {
	d := &Database{}
	about, err := d.connectSQL(ctx, i)
	if err == nil {
		err = d.checkSettings(ctx, about)
	}
	if err == nil {
		err = d.checkFiles(ctx, about, locate)
	}
	if err == nil {
		d.replication, err = i.connect(ctx, about, "")
	}
	if err == nil {
		_, err = d.Flushed(ctx)
	}
	if err != nil {
		d.Close()
		return nil, err
	}
	return d, nil
}

func (d *Database) connectSQL(ctx context.Context, i Instance) (description, error) {
	about, err := i.describe(ctx)
	if err == nil {
		d.sql, err = i.connect(ctx, about, "postgres")
	}
	if codeOf(err) == "3D000" { // The user has dropped that database.
		d.sql, err = i.connect(ctx, about, "template1")
	}
	return about, err
}

// Close ends the sessions.
func (d *Database) Close() {
	for _, c := range []*connection{d.sql, d.replication} {
		if c != nil {
			_ = c.close() // The last command has reported any failure.
		}
	}
}

const ourSlots = " FROM pg_replication_slots WHERE starts_with(slot_name, '" + pgwal.SlotPrefix + "')"

func (d *Database) checkSettings(ctx context.Context, about description) error {
	var old, superuser, standby, replicates, waits, unlimited, chosen, otherSlots bool
	err := d.sql.query(ctx, `SELECT current_setting('server_version_num')::int < 130000,
		current_setting('is_superuser')::bool, pg_is_in_recovery(),
		current_setting('max_wal_senders') <> '0' AND current_setting('max_replication_slots') <> '0',
		strpos(current_setting('synchronous_standby_names'), '*') > 0,
		EXISTS (SELECT FROM pg_settings WHERE name = 'max_slot_wal_keep_size' AND setting = '-1'),
		EXISTS (SELECT FROM pg_settings WHERE name = 'max_slot_wal_keep_size' AND source <> 'default'),
		EXISTS (SELECT FROM pg_replication_slots WHERE strpos(slot_name, '`+pgwal.SlotPrefix+`') <> 1)`,
		&old, &superuser, &standby, &replicates, &waits, &unlimited, &chosen, &otherSlots)
	switch {
	case err != nil:
		return err
	case old:
		return refused("continuous backups need PostgreSQL 13 or later: upgrade it, or remove continuous")
	case !superuser:
		return refused("the database's user is not a superuser: set POSTGRES_USER to one that is")
	case standby:
		return refused("the database is a standby: back up its primary instead")
	case !replicates:
		return refused("the database refuses replication: remove its settings for wal_level, max_wal_senders and max_replication_slots")
	case waits:
		return refused("the database would take Cube for a synchronous standby: replace * in synchronous_standby_names with your standbys' names")
	case unlimited && (chosen || otherSlots):
		return refused("the log could fill the disk while the store is down: set max_slot_wal_keep_size, which limits all replication slots, for example to 4GB")
	case unlimited && about.free == 0:
		d.backlog = maxBacklog / backlogParts
	case unlimited:
		d.backlog = min(max(about.free>>10/backlogParts, minBacklog), maxBacklog)
	}
	return nil
}

func (d *Database) checkFiles(ctx context.Context, about description, locate func(string) string) error {
	var directory, tablespaces string
	var usual bool
	err := d.sql.query(ctx, `SELECT current_setting('data_directory'), bytes_per_wal_segment,
		wal_block_size = 8192 AND max_data_alignment = 8,
		(SELECT string_agg(l, chr(10)) FROM pg_tablespace, pg_tablespace_location(oid) l WHERE l LIKE '/%')
		FROM pg_control_init()`, &directory, &d.SegmentSize, &usual, &tablespaces)
	switch size := uint64(d.SegmentSize); {
	case err != nil:
		return err
	case !usual || size < 1<<20 || size > 1<<30 || bits.OnesCount64(size) != 1 || len(directory) > 1024:
		return refused("this build of PostgreSQL has an unusual log format: use an official 64-bit image")
	case about.linkedLog:
		return refused("pg_wal is a symbolic link: move the log into the data directory")
	}
	for line := range strings.Lines(directory + "\n" + tablespaces) {
		if line = strings.TrimSuffix(line, "\n"); locate(line) == "" {
			return refused("the volume doesn't hold all of %.200q: keep the whole database in the volume with the backup block", line)
		}
	}
	d.Directory = locate(directory)
	return nil
}

// Reserve makes the database keep its log in a slot, up to a limit, until Read has passed it. It drops Cube's slots
// that are not among all. The names must start with pgwal.SlotPrefix, and need no quoting. Call it once.
func (d *Database) Reserve(ctx context.Context, slot string, all []string) error {
	defer d.sql.close() // An open session would hold up DROP DATABASE and a smart shutdown.
	var commands []string
	if d.backlog > 0 {
		commands = append(commands, fmt.Sprintf("ALTER SYSTEM SET max_slot_wal_keep_size = '%dMB'", d.backlog),
			"SELECT pg_reload_conf()")
	}
	own := "slot_name = '" + slot + "'"
	commands = append(commands,
		"SELECT pg_terminate_backend(active_pid)"+ourSlots+" AND "+own, // of a leader that has died
		fmt.Sprintf("SELECT pg_drop_replication_slot(slot_name)%s AND NOT active AND (slot_name <> ALL ('{%s}') OR %s AND wal_status = 'lost')",
			ourSlots, strings.Join(all, ","), own),
		fmt.Sprintf("SELECT pg_create_physical_replication_slot('%s', true) WHERE NOT EXISTS (SELECT%s AND %s)",
			slot, ourSlots, own))
	for _, command := range commands {
		if err := d.sql.query(ctx, command); err != nil {
			return err
		}
	}
	d.slot = slot
	return nil
}

// DropSlots undoes Reserve. The limit stays, because a restored copy may bring a slot back.
func DropSlots(ctx context.Context, i Instance) error {
	d := &Database{}
	defer d.Close()
	if _, err := d.connectSQL(ctx, i); err != nil {
		return err
	}
	return d.sql.query(ctx, "SELECT pg_drop_replication_slot(slot_name)"+ourSlots)
}

// Ping returns nil if PostgreSQL has finished its recovery, even if it doesn't let Cube in. Its port is open earlier.
func Ping(ctx context.Context, i Instance) error {
	d := &Database{}
	defer d.Close()
	_, err := d.connectSQL(ctx, i)
	if _, refused := errors.AsType[RefusedError](err); refused {
		return nil
	}
	return err
}

// Flushed returns the end of the log on the database's disk.
func (d *Database) Flushed(ctx context.Context) (pgwal.LSN, error) {
	var position string
	if err := d.replication.query(ctx, "IDENTIFY_SYSTEM", &d.System, &d.Timeline, &position); err != nil {
		return 0, err
	}
	return pgwal.ParseLSN(position)
}

// Read returns the log from a position on, and lets the database delete what is before that. It returns several MiB, or
// else all up to a result of Flushed, and possibly more. If the log is gone, the error is a GapError.
func (d *Database) Read(ctx context.Context, from, to pgwal.LSN) ([]byte, error) {
	c, wanted := d.replication, int(min(to-from, maxPiece/2))
	defer context.AfterFunc(ctx, func() { c.Conn().Close() })() // Sending has no context.
	c.input.remaining.Store(8 * maxPiece)                       // More is on its way when the stream is told to stop.
	out := c.Frontend()
	out.Send(&pgproto3.Query{String: fmt.Sprintf("START_REPLICATION SLOT %s PHYSICAL %s", d.slot, from)})
	data := make([]byte, 0, wanted+wanted/8)
	for streaming, stopped := false, false; ; stall.Progress(ctx) {
		if streaming && !stopped && len(data) >= wanted {
			out.Send(&pgproto3.CopyDone{})
			stopped = true
		}
		_ = out.Flush() // Receiving reports the failure.
		message, err := c.ReceiveMessage(ctx)
		switch m := message.(type) {
		case *pgproto3.CopyBothResponse:
			out.Send(standbyStatus(from))
			streaming = true
		case *pgproto3.CopyData:
			if data = appendLog(data, from, m.Data); !stopped && len(m.Data) > 0 && m.Data[0] == 'k' {
				out.Send(standbyStatus(from))
			}
		case *pgproto3.ErrorResponse:
			err = pgconn.ErrorResponseToPgError(m)
		case *pgproto3.ReadyForQuery:
			if !stopped {
				return nil, errProtocol
			}
			return data, nil
		}
		if codeOf(err) == "58P01" {
			return nil, GapError("PostgreSQL deleted its log before Cube could store it, so that the disk would not fill up")
		} else if err != nil {
			return nil, cmp.Or(context.Cause(ctx), plain(err))
		}
	}
}

// standbyStatus confirms the log before a position. The messages are described in the chapter "Streaming Replication
// Protocol" of PostgreSQL's manual.
func standbyStatus(stored pgwal.LSN) *pgproto3.CopyData {
	m := make([]byte, 34)
	m[0] = 'r'
	binary.BigEndian.PutUint64(m[1:], uint64(stored)) // written
	binary.BigEndian.PutUint64(m[9:], uint64(stored)) // flushed
	return &pgproto3.CopyData{Data: m}
}

// appendLog adds the bytes of an XLogData message, if they continue the data and fit into a piece. It never takes a
// part of a message, because only those end where a crash leaves the log unchanged.
func appendLog(data []byte, start pgwal.LSN, message []byte) []byte {
	const header = 25
	if len(message) < header || message[0] != 'w' || len(data)+len(message) > maxPiece ||
		pgwal.LSN(binary.BigEndian.Uint64(message[1:])) != start+pgwal.LSN(len(data)) {
		return data
	}
	return append(data, message[header:]...)
}
