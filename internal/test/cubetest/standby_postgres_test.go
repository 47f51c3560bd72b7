package cubetest

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"cube/client/driver"
	"cube/internal/lib/pgwal"
)

// This file makes a program enough of a PostgreSQL for a standby. Its log is a file with a line for each commit.

const (
	majorVariable = "PG_MAJOR" // marks a task as such a database
	logFile       = "commits"
	systemFile    = "system" // has the identifier and the major version
	standbyPlace  = "a standby"
	// checkpointerLag is how long commits go on without waiting after a reload, unless somebody asks for a checkpoint.
	checkpointerLag = 20 * time.Second
	receiverTimeout = 4 * time.Second
)

// pgServer is what a primary or a standby has in memory. programs.mu guards it.
type pgServer struct {
	started   time.Time
	copyFor   string // the slot with which it copies the primary's files; empty if it is a server
	isStandby bool

	awaited, follows string    // the standby's name, by its settings
	waitsFrom        time.Time // see checkpointerLag

	receivedAt time.Time      // a standby's last news from its primary
	confirmed  map[string]int // a primary's, by the name of each connected standby
	heard      time.Time      // likewise
}

func (p *program) lines(name string) []string {
	text, _ := p.dir.ReadFile(name) // The model notices what is missing.
	return strings.Fields(string(text))
}

func (p *program) setLines(name string, lines []string) error {
	return p.dir.WriteFile(name, []byte(strings.Join(lines, "\n")+"\n"), 0o600)
}

func (p *program) has(name string) bool {
	_, err := p.dir.Stat(name)
	return err == nil
}

func (d programDriver) startReplica(c *driver.Config, h driver.Handle) (err error) {
	if d.replica(h) != nil { // The agent has repeated its call.
		return nil
	}
	p := &program{driver: d, handle: h, id: c.ID, job: c.Job, server: &pgServer{started: time.Now()}}
	var dir string
	p.place, dir, err = d.mount(c, "/data")
	if err != nil {
		return err
	}
	d.programs.mu.Lock()
	defer d.programs.mu.Unlock()
	p.dir, err = os.OpenRoot(dir)
	if err != nil {
		return err
	}
	own, _ := p.dir.Stat(".")
	for _, other := range d.programs.alive() {
		if its, _ := other.dir.Stat("."); os.SameFile(own, its) {
			d.programs.dataModel.fail("%s starts while %s has its files", c.Job, other.job)
		}
	}
	d.programs.all = append(d.programs.all, p)
	if strings.Contains(c.Job, "-standby-") {
		p.place.name = standbyPlace
	}
	if c.Command == "sh" {
		p.server.copyFor = c.Args[len(c.Args)-1]
		return nil
	}
	p.server.isStandby = p.has("standby.signal")
	if p.server.isStandby && p.place.name != standbyPlace {
		d.programs.dataModel.fail("%s starts as a standby", p.place)
	}
	err = p.initialize(c.Env[majorVariable])
	p.reload()
	p.server.waitsFrom = time.Time{}
	return err
}

// initialize makes a new database, or upgrades one in place.
func (p *program) initialize(major string) error {
	system := p.lines(systemFile)
	if p.server.isStandby || (len(system) == 2 && system[1] == major) {
		return nil
	}
	err := errors.Join(p.dir.MkdirAll("pg_replslot", 0o700),
		p.setLines(systemFile, []string{fmt.Sprint(time.Now().UnixNano()), major}))
	for _, name := range []string{"postgresql.conf", "pg_hba.conf"} {
		err = errors.Join(err, p.dir.WriteFile(name, []byte("# as from initdb"), 0o600))
	}
	return err
}

// included returns one of Cube's files, if one of PostgreSQL's names it.
func (p *program) included(in, name string) string {
	outer, _ := p.dir.ReadFile(in)
	text, _ := p.dir.ReadFile(name)
	return when(strings.Contains(string(outer), "\ninclude_if_exists") && strings.Contains(string(outer), name),
		string(text))
}

var (
	awaitedSetting = regexp.MustCompile(`synchronous_standby_names = '(\w+)'`)
	slotSetting    = regexp.MustCompile(`primary_slot_name = '(\w+)'`)
	quotedName     = regexp.MustCompile(`'(` + pgwal.StandbyPrefix + `\w+)'`)
)

func firstGroup(r *regexp.Regexp, text string) string {
	if m := r.FindStringSubmatch(text); m != nil {
		return m[1]
	}
	return ""
}

func (p *program) reload() {
	settings, r := p.included("postgresql.conf", pgwal.StandbySettings), p.server
	if r.awaited == "" {
		r.waitsFrom = time.Now().Add(checkpointerLag)
	}
	r.awaited, r.follows = firstGroup(awaitedSetting, settings), firstGroup(slotSetting, settings)
	if r.follows == "" {
		r.receivedAt = time.Time{}
	}
}

// admits reports whether a primary lets a standby use a slot.
func (p *program) admits(slot string) bool {
	isPrimary := p.server != nil && p.server.copyFor == "" && !p.server.isStandby && p.place.name != standbyPlace
	return isPrimary && slot != "" && p.has("pg_replslot/"+slot) && p.included("pg_hba.conf", pgwal.StandbyRules) != ""
}

// copyFrom leaves out what pg_basebackup does.
func (p *program) copyFrom(primary *program) (err error) {
	for _, name := range []string{logFile, systemFile, "postgresql.conf", "pg_hba.conf"} {
		text, _ := primary.dir.ReadFile(name) // A new database has no commits.
		err = errors.Join(err, p.dir.WriteFile(name, text, 0o600))
	}
	return errors.Join(err, p.dir.Mkdir("pg_replslot", 0o700))
}

// receive takes up to limit commits from a primary that has the same history.
func (p *program) receive(primary *program, limit int) error {
	own, all := p.lines(logFile), primary.lines(logFile)
	if !continues(all, own) || !slices.Equal(p.lines(systemFile), primary.lines(systemFile)) {
		return nil
	}
	own = all[:min(len(all), len(own)+limit)]
	p.server.receivedAt, primary.server.heard = time.Now(), time.Now()
	primary.server.confirmed = map[string]int{p.server.follows: len(own)}
	return p.setLines(logFile, own)
}

// acknowledged returns the commits that a primary has told its clients of, or would.
func (p *program) acknowledged() []string {
	r, all := p.server, p.lines(logFile)
	if r.awaited == "" || time.Now().Before(r.waitsFrom) {
		return all
	}
	return all[:min(len(all), r.confirmed[r.awaited])]
}

func (d programDriver) replica(h driver.Handle) *program {
	found := d.programs.find(func(p *program) bool {
		return p.server != nil && p.handle == h && p.place.machine == d.machine
	})
	return append(found, nil)[0]
}

// Exec answers the script that describes a database.
func (d programDriver) Exec(ctx context.Context, h driver.Handle, r *driver.ExecRequest) (int, error) {
	if d.replica(h) == nil {
		return d.Driver.Exec(ctx, h, r)
	}
	_, err := fmt.Fprint(r.Stdout, "postgres\x00pony\x005432\x001000000\x00\x00/data\x00")
	return 0, err
}

func (d programDriver) serveReplica(p *program, wire *pgproto3.Backend) {
	if _, err := wire.ReceiveStartupMessage(); err != nil {
		return
	}
	wire.Send(&pgproto3.AuthenticationOk{})
	for {
		wire.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
		_ = wire.Flush() // Receiving reports the failure.
		message, _ := wire.Receive()
		query, ok := message.(*pgproto3.Query)
		if !ok {
			return
		}
		d.programs.mu.Lock()
		row, err := []any(nil), fs.ErrClosed
		if d.Alive(p.handle) && !p.frozen && !p.asleep && p.server.copyFor == "" {
			row, err = p.answer(query.String)
		}
		d.programs.mu.Unlock()
		if err != nil {
			return
		}
		var values [][]byte
		for _, v := range row {
			values = append(values, fmt.Append(nil, v))
		}
		wire.Send(&pgproto3.DataRow{Values: values})
	}
}

// answer counts a position from 1, because 0 stands for none.
func (p *program) answer(query string) ([]any, error) {
	r, system, name := p.server, append(p.lines(systemFile), "", ""), firstGroup(quotedName, query)
	switch {
	case strings.Contains(query, "config_file"):
		return []any{system[0], system[1], "/data", true, false}, nil
	case strings.Contains(query, "is_superuser"):
		return []any{false, true, r.isStandby, true, false, true, false, false}, nil
	case strings.Contains(query, "bytes_per_wal_segment"):
		return []any{"/data", segmentSize, true, false}, nil
	case strings.Contains(query, "pg_is_wal_replay_paused"):
		confirmed, connected := r.confirmed[name]
		if connected && time.Since(r.heard) < 10*time.Second {
			confirmed++
		} else {
			confirmed = 0
		}
		return []any{system[0], system[1], r.isStandby, 1 + len(p.lines(logFile)), r.awaited == name,
			p.has("pg_replslot/" + name), confirmed, confirmed, time.Since(r.receivedAt) < receiverTimeout, false}, nil
	case strings.Contains(query, "pg_reload_conf"):
		p.reload()
	case strings.Contains(query, "CHECKPOINT"):
		r.waitsFrom = time.Time{}
	case strings.Contains(query, "pg_promote"):
		r.isStandby = false
		return nil, p.dir.RemoveAll("standby.signal")
	case strings.Contains(query, "pg_create_physical_replication_slot"):
		return nil, p.keepSlot(name)
	}
	return nil, nil
}

func (p *program) keepSlot(name string) error {
	slots, err := fs.Glob(p.dir.FS(), "pg_replslot/"+pgwal.StandbyPrefix+"*")
	for _, slot := range slots {
		err = errors.Join(err, p.dir.RemoveAll(slot))
	}
	if name == "" {
		return err
	}
	return errors.Join(err, p.dir.Mkdir("pg_replslot/"+name, 0o700))
}
