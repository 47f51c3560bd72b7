package walarchive

import (
	"context"
	"fmt"
	"path"
	"regexp"
	"strings"
	"time"

	"cube/api"
	"cube/internal/lib/pgwal"
)

// sessionLife is below the five seconds that DROP DATABASE waits for other sessions.
const sessionLife = 3 * time.Second

// Replica controls a primary or its standby. Its sessions don't count toward max_connections, which waiting commits
// soon use up. It is not safe for concurrent use, and must be closed.
type Replica struct {
	instance Instance
	about    description
	session  *connection
	opened   time.Time
}

// NewReplica connects when it is first used, and again after an error.
func NewReplica(i Instance) *Replica { return &Replica{instance: i} }

// Close ends the session.
func (r *Replica) Close() {
	if r.session != nil {
		_ = r.session.close() // The last command has reported any failure.
		r.session = nil
	}
}

func (r *Replica) use(ctx context.Context, work func(*connection) error) (err error) {
	if time.Since(r.opened) > sessionLife {
		r.Close()
	}
	if r.about.user == "" {
		r.about, err = r.instance.describe(ctx)
	}
	if r.session == nil && err == nil {
		r.session, err = r.instance.connectSQL(ctx, r.about, forBackup)
		r.opened = time.Now()
	}
	if err == nil {
		err = work(r.session)
	}
	if err != nil {
		r.Close()
	}
	return err
}

func (r *Replica) query(ctx context.Context, command string, targets ...any) error {
	return r.use(ctx, func(c *connection) error { return c.query(ctx, command, targets...) })
}

// plainName matches the names that need no quoting in any of the files and commands of a standby.
var plainName = regexp.MustCompile(`^[\w./@-]+$`)

// Examine describes a database that can have a standby, or returns a RefusedError. It changes nothing. locate is as in
// Config.
func (r *Replica) Examine(ctx context.Context, locate func(string) string) (p api.Primary, password string, _ error) {
	r.about = description{} // A file may have a new password.
	d := &Database{config: Config{Locate: locate}}
	var unlimited, inside, own bool
	err := r.use(ctx, func(c *connection) (err error) {
		d.about = r.about
		err = c.query(ctx, `SELECT system_identifier, current_setting('server_version_num')::int / 10000, dir,
			current_setting('config_file') = dir || '/postgresql.conf' AND current_setting('hba_file') = dir || '/pg_hba.conf',
			EXISTS (SELECT FROM pg_settings WHERE name IN ('synchronous_standby_names', 'primary_conninfo',
				'primary_slot_name') AND source <> 'default' AND `+notFromCube+`)
			OR EXISTS (SELECT`+foreignSlots+` AND NOT temporary)
			OR EXISTS (SELECT FROM pg_stat_replication WHERE state = 'streaming'
				AND application_name !~ '^(cube_|pg_basebackup$)')
			FROM pg_control_system(), current_setting('data_directory') dir`, &p.System, &p.Major, &p.Path, &inside, &own)
		if err == nil {
			err = checkPrimary(p, d.about, inside, own)
		}
		if err == nil {
			unlimited, err = checkSettings(ctx, c)
		}
		if err == nil {
			err = d.locateFiles(ctx, c)
		}
		return err
	})
	if err == nil && strings.Count(path.Clean(d.Directory), "/") >= pgwal.MaxDepth {
		err = RefusedError{"its data directory is too deep in the volume", "mount the volume closer to it"}
	}
	p.Directory, p.Port, p.User = d.Directory, d.about.port, d.about.user
	if unlimited {
		p.Backlog = d.about.backlog()
	}
	return p, d.about.password, err
}

func checkPrimary(p api.Primary, about description, configInside, ownReplication bool) error {
	const minMajor = 16 // pg_hba.conf can include a file since then.
	switch {
	case ownReplication:
		return RefusedError{Cause: "it has standbys or replication slots of its own"}
	case p.Major < minMajor:
		return RefusedError{Cause: fmt.Sprintf("that needs PostgreSQL %d or later", minMajor)}
	case !configInside:
		return RefusedError{Cause: "its postgresql.conf or pg_hba.conf is outside its data directory"}
	case about.password == "" || strings.ContainsAny(about.password, "\r\n"):
		return RefusedError{Cause: "it has no POSTGRES_PASSWORD of one line"}
	case !plainName.MatchString(about.user) || !plainName.MatchString(p.Path) || len(about.user)+len(p.Path) > 1024:
		return RefusedError{Cause: "its user or its data directory has an unusual name"}
	}
	return nil
}

// ReplicaState is what a primary or a standby says about itself.
type ReplicaState struct {
	System    string
	Major     int
	IsStandby bool
	End       uint64 // of the log on its disk

	// These are a primary's.
	Waits     bool   // for the standby, before it acknowledges a commit
	Keeps     bool   // the log that the standby needs
	Confirmed uint64 // how far the standby has flushed the log; 0 unless it is connected
	Replayed  uint64 // likewise, how far it has applied it

	// These are a standby's.
	Streams bool
	Paused  bool // its replay needs a restart with the primary's settings
}

// Look takes the name of the standby's slot, which must need no quoting.
func (r *Replica) Look(ctx context.Context, name string) (s ReplicaState, _ error) {
	err := r.query(ctx, `SELECT system_identifier, current_setting('server_version_num')::int / 10000, standby,
		CASE WHEN standby THEN greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn())
			ELSE pg_current_wal_flush_lsn() END - '0/0',
		current_setting('synchronous_standby_names') = '`+name+`',
		EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = '`+name+`' AND wal_status <> 'lost'),
		coalesce(flushed - '0/0', 0), coalesce(replayed - '0/0', 0),
		EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming'),
		CASE WHEN standby THEN pg_is_wal_replay_paused() ELSE false END
		FROM pg_control_system(), pg_is_in_recovery() standby, (SELECT max(flush_lsn) flushed, max(replay_lsn) replayed
			FROM pg_stat_replication WHERE application_name = '`+name+`') connection`,
		&s.System, &s.Major, &s.IsStandby, &s.End, &s.Waits, &s.Keeps, &s.Confirmed, &s.Replayed, &s.Streams, &s.Paused)
	return s, err
}

// Reload makes the database read its settings again.
func (r *Replica) Reload(ctx context.Context) error { return r.query(ctx, "SELECT pg_reload_conf()") }

// KeepSlot gives the database the named slot, and drops those of other standbys. The name may be empty.
func (r *Replica) KeepSlot(ctx context.Context, name string) error {
	others := " FROM pg_replication_slots WHERE starts_with(slot_name, '" + pgwal.StandbyPrefix + "') AND slot_name <> '" + name + "';"
	return r.query(ctx, "SELECT pg_terminate_backend(active_pid, 1000)"+others+
		"SELECT pg_drop_replication_slot(slot_name)"+others+
		"SELECT pg_create_physical_replication_slot(name::name, true) FROM nullif('"+name+"', '') name"+
		" WHERE name IS NOT NULL AND NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = name)")
}

// ConfirmWait returns a position from which on no commit is acknowledged without the named standby.
//
// Whether commits wait is a flag that the checkpointer sets when it reads the settings, which it puts off while it is
// busy. A new session shows that it has been told, and it reads them before a checkpoint. The first checkpoint may
// have begun just before.
func (r *Replica) ConfirmWait(ctx context.Context, name string) (uint64, error) {
	r.Close()
	s, err := r.Look(ctx, name)
	if err == nil && s.Waits {
		err = r.query(ctx, "SET statement_timeout = 0; CHECKPOINT; CHECKPOINT")
	}
	if err == nil && s.Waits {
		s, err = r.Look(ctx, name)
	}
	if err == nil && !s.Waits {
		err = RefusedError{Cause: "the database ignores Cube's settings"}
	}
	return s.End, err
}

// Promote returns once a standby has replayed all of its log, and has begun a timeline of its own, or after a minute.
func (r *Replica) Promote(ctx context.Context) error {
	return r.query(ctx, "SET statement_timeout = 0; SELECT pg_promote() WHERE pg_is_in_recovery()")
}
