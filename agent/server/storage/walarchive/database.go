package walarchive

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"math/bits"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"

	"cube/internal/lib/pgwal"
)

// While the store is down, the log that waits for it may take 1/backlogParts of the free disk space, within these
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

	config      Config
	about       description
	replication *connection
}

// Config says which database to read.
type Config struct {
	Instance Instance
	// Locate returns where the volume has a directory of the instance, or "" if any of it is outside.
	Locate func(directory string) string
	// Slot makes the database keep its log, up to a limit, until Read has passed it. Cube's slots that are not among
	// AllSlots are dropped. The names must start with pgwal.SlotPrefix, and need no quoting.
	Slot     string
	AllSlots []string
	// Accepted is called once the database has passed its checks, and before it is changed.
	Accepted func(context.Context) error
}

// Connect calls Prepare on a new Database.
func Connect(ctx context.Context, c Config) (_ *Database, err error) {
	d := &Database{config: c}
	d.about, err = c.Instance.describe(ctx)
	if err == nil {
		err = d.Prepare(ctx)
	}
	if err != nil {
		d.Close()
		return nil, err
	}
	return d, nil
}

// Prepare checks that the database can be backed up continuously, and then gives it its slot. Repeat it now and then,
// because users change settings. Errors include RefusedError and ErrStarting. They leave the Database usable.
func (d *Database) Prepare(ctx context.Context) error {
	sql, err := d.config.Instance.connectSQL(ctx, d.about, forSQL)
	if err != nil {
		return err
	}
	defer sql.close() // An open session would hold up DROP DATABASE and a smart shutdown.
	unlimited, err := d.check(ctx, sql)
	if err == nil {
		return d.reserve(ctx, sql, unlimited)
	}
	if unlimited && IsRefusal(err) { // A slot that nobody reads would fill the disk.
		_ = sql.query(ctx, dropSlots) // The next call tries again.
	}
	return err
}

// check also opens the connection for the log, and reports whether slots can keep any amount of it.
func (d *Database) check(ctx context.Context, sql *connection) (unlimited bool, _ error) {
	unlimited, err := checkSettings(ctx, sql)
	if err == nil {
		err = d.locateFiles(ctx, sql)
	}
	if err == nil && d.replication == nil {
		d.replication, err = d.config.Instance.connect(ctx, d.about, forLog, "")
		if err == nil {
			_, err = d.Flushed(ctx)
		}
	}
	return unlimited, err
}

// CheckUnasked returns nil if a database can have continuous backups that its user hasn't asked for. It changes
// nothing. locate is as in Config.
func CheckUnasked(ctx context.Context, i Instance, locate func(string) string) (err error) {
	d := &Database{config: Config{Instance: i, Locate: locate}}
	defer d.Close()
	d.about, err = i.describe(ctx)
	if err != nil {
		return err
	}
	sql, err := i.connectSQL(ctx, d.about, forSQL)
	if err != nil {
		return err
	}
	defer sql.close()
	if _, err := d.check(ctx, sql); err != nil {
		return err
	}
	var own bool
	err = sql.query(ctx, `SELECT EXISTS (SELECT FROM pg_settings WHERE source NOT IN ('default', 'override') AND name IN
			('wal_level', 'max_wal_senders', 'max_replication_slots', 'synchronous_standby_names', 'wal_keep_size',
			'archive_mode', 'primary_conninfo') AND setting <> boot_val AND `+notFromCube+`)
		OR EXISTS (SELECT`+foreignSlots+`)`, &own)
	if err == nil && own {
		return RefusedError{"the database has replication settings of its own", `set continuous = "postgres" if they allow it`}
	}
	return err
}

func (i Instance) connectSQL(ctx context.Context, about description, kind sessionKind) (*connection, error) {
	sql, err := i.connect(ctx, about, kind, "postgres")
	if codeOf(err) == codeInvalidCatalogName { // The user has dropped that database.
		return i.connect(ctx, about, kind, "template1")
	}
	return sql, err
}

// Close ends the session.
func (d *Database) Close() {
	if d.replication != nil {
		_ = d.replication.close() // The last command has reported any failure.
	}
}

const (
	ourSlots  = " FROM pg_replication_slots WHERE starts_with(slot_name, '" + pgwal.SlotPrefix + "')"
	dropSlots = "SELECT pg_drop_replication_slot(slot_name)" + ourSlots

	ourNames     = "'^(" + pgwal.SlotPrefix + "|" + pgwal.StandbyPrefix + ")'"
	foreignSlots = " FROM pg_replication_slots WHERE slot_name !~ " + ourNames
	notFromCube  = "strpos(coalesce(sourcefile, ''), '" + pgwal.StandbySettings + "') = 0" // for pg_settings
)

// checkSettings also reports whether slots can keep any amount of log.
func checkSettings(ctx context.Context, sql *connection) (unlimited bool, _ error) {
	var old, superuser, standby, replicates, waits, chosen, otherSlots bool
	err := sql.query(ctx, `SELECT current_setting('server_version_num')::int < 130000,
		current_setting('is_superuser')::bool, pg_is_in_recovery(),
		current_setting('max_wal_senders') <> '0' AND current_setting('max_replication_slots') <> '0',
		strpos(current_setting('synchronous_standby_names'), '*') > 0,
		EXISTS (SELECT FROM pg_settings WHERE name = 'max_slot_wal_keep_size' AND setting = '-1'),
		EXISTS (SELECT FROM pg_settings WHERE name = 'max_slot_wal_keep_size' AND source <> 'default'),
		EXISTS (SELECT`+foreignSlots+`)`,
		&old, &superuser, &standby, &replicates, &waits, &unlimited, &chosen, &otherSlots)
	if err != nil {
		return unlimited, err
	}
	switch {
	case old:
		err = RefusedError{"continuous backups need PostgreSQL 13 or later", "upgrade it, or remove continuous"}
	case !superuser:
		err = RefusedError{"the database's user is not a superuser", "set POSTGRES_USER to one that is"}
	case standby:
		err = RefusedError{"the database is a standby", "back up its primary instead"}
	case !replicates:
		err = RefusedError{"the database refuses replication", "remove its settings for wal_level, max_wal_senders and max_replication_slots"}
	case waits:
		err = RefusedError{"the database would take Cube for a synchronous standby", "replace * in synchronous_standby_names with your standbys' names"}
	case unlimited && (chosen || otherSlots):
		err = RefusedError{"the log could fill the disk while the store is down", "set max_slot_wal_keep_size, which limits all replication slots, for example to 4GB"}
	}
	return unlimited, err
}

// locateFiles sets Directory and SegmentSize, or refuses a database whose files a backup wouldn't cover.
func (d *Database) locateFiles(ctx context.Context, sql *connection) error {
	var directory string
	var size uint64
	var usual, tablespaces bool
	err := sql.query(ctx, `SELECT current_setting('data_directory'), bytes_per_wal_segment,
		wal_block_size = 8192 AND max_data_alignment = 8, (SELECT count(*) > 2 FROM pg_tablespace)
		FROM pg_control_init()`, &directory, &size, &usual, &tablespaces)
	validSegmentSize := size >= 1<<20 && size <= 1<<30 && bits.OnesCount64(size) == 1
	switch {
	case err != nil:
		return err
	case !usual || !validSegmentSize || len(directory) > 1024:
		return RefusedError{"this build of PostgreSQL has an unusual log format", "use an official 64-bit image"}
	case d.about.linkedLog:
		return RefusedError{"pg_wal is a symbolic link", "move the log into the data directory"}
	case tablespaces:
		return errTablespace
	case d.config.Locate(directory) == "":
		return RefusedError{fmt.Sprintf("the volume doesn't hold all of %.200q", directory), "keep the whole database in the volume with the backup block"}
	}
	d.Directory = d.config.Locate(directory)
	d.SegmentSize = pgwal.LSN(size)
	return nil
}

// backlog returns a limit for the log that slots keep, in MiB.
func (d description) backlog() int64 {
	freeKiB := cmp.Or(d.free, maxBacklog<<10)
	return min(max(freeKiB>>10/backlogParts, minBacklog), maxBacklog)
}

func (d *Database) reserve(ctx context.Context, sql *connection, unlimited bool) error {
	var commands []string
	if unlimited {
		commands = append(commands, fmt.Sprintf("ALTER SYSTEM SET max_slot_wal_keep_size = '%dMB'", d.about.backlog()),
			"SELECT pg_reload_conf()")
	}
	own := "slot_name = '" + d.config.Slot + "'"
	commands = append(commands,
		"SELECT pg_terminate_backend(active_pid)"+ourSlots+" AND "+own, // of a leader that has died
		fmt.Sprintf("%s AND NOT active AND (slot_name <> ALL ('{%s}') OR %s AND wal_status = 'lost')", dropSlots,
			strings.Join(d.config.AllSlots, ","), own),
		fmt.Sprintf("SELECT pg_create_physical_replication_slot('%s', true) WHERE NOT EXISTS (SELECT%s AND %s)",
			d.config.Slot, ourSlots, own))
	if err := d.config.Accepted(ctx); err != nil {
		return err
	}
	for _, command := range commands {
		if err := sql.query(ctx, command); err != nil {
			return err
		}
	}
	return nil
}

func (i Instance) runSQL(ctx context.Context, command string) error {
	about, err := i.describe(ctx)
	if err != nil {
		return err
	}
	sql, err := i.connectSQL(ctx, about, forSQL)
	if err != nil {
		return err
	}
	defer sql.close()
	return sql.query(ctx, command)
}

// DropSlots undoes Prepare. The limit stays, because a restored copy may bring a slot back.
func DropSlots(ctx context.Context, i Instance) error { return i.runSQL(ctx, dropSlots) }

// Ping returns nil if PostgreSQL has finished its recovery, even if it doesn't let Cube in. Its port is open earlier.
func Ping(ctx context.Context, i Instance) error {
	err := i.runSQL(ctx, "SELECT")
	if IsRefusal(err) && err != ErrNotPostgreSQL {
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
	flushed, err := pgwal.ParseLSN(position)
	if err != nil || flushed > math.MaxInt64 { // Positions must not wrap around.
		return 0, errProtocol
	}
	return flushed, nil
}

// Read returns the log from a position on, and lets the database delete what is before that. It returns several MiB, or
// else all up to a result of Flushed, and possibly more. If the log is gone, the error is a GapError.
func (d *Database) Read(ctx context.Context, from, to pgwal.LSN) ([]byte, error) {
	c, wanted := d.replication, int(min(to-from, maxPiece/2))
	const limit = 8 * maxPiece // The database keeps sending until it receives CopyDone.
	data := make([]byte, 0, wanted+wanted/8)
	var streaming, stopped bool
	command := fmt.Sprintf("START_REPLICATION SLOT %s PHYSICAL %s", d.config.Slot, from)
	err := c.run(ctx, command, limit, func(message pgproto3.BackendMessage) {
		switch m := message.(type) {
		case *pgproto3.CopyBothResponse:
			c.wire.Send(standbyStatus(from))
			streaming = true
		case *pgproto3.CopyData:
			data = appendLog(data, from, m.Data)
			keepalive := len(m.Data) > 0 && m.Data[0] == 'k'
			if keepalive && !stopped {
				c.wire.Send(standbyStatus(from))
			}
		}
		if streaming && !stopped && len(data) >= wanted {
			c.wire.Send(&pgproto3.CopyDone{})
			stopped = true
		}
	})
	switch {
	case codeOf(err) == codeUndefinedFile:
		return nil, GapError("PostgreSQL deleted its log before Cube could store it, so that the disk would not fill up")
	case err != nil || !stopped:
		return nil, cmp.Or(err, errProtocol)
	}
	return data, nil
}

// standbyStatus confirms the log before a position. The messages are described in the chapter "Streaming Replication
// Protocol" of PostgreSQL's manual.
func standbyStatus(stored pgwal.LSN) *pgproto3.CopyData {
	const size = 34 // the type, three positions, a time and a flag
	m := make([]byte, size)
	m[0] = 'r'
	binary.BigEndian.PutUint64(m[1:], uint64(stored)) // written
	binary.BigEndian.PutUint64(m[9:], uint64(stored)) // flushed
	return &pgproto3.CopyData{Data: m}
}

// appendLog adds the bytes of an XLogData message, if they continue the data and fit into a piece. It never takes a
// part of a message, because only the end of a message is a position before which a crash can't change the log.
func appendLog(data []byte, start pgwal.LSN, message []byte) []byte {
	const header = 25 // the type, two positions and a time
	if len(message) < header || message[0] != 'w' {
		return data
	}
	fits := len(data)+len(message) <= maxPiece
	continues := pgwal.LSN(binary.BigEndian.Uint64(message[1:])) == start+pgwal.LSN(len(data))
	if !fits || !continues {
		return data
	}
	return append(data, message[header:]...)
}
