package walarchive

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"cube/api"
	"cube/api/attach"
	"cube/api/brief"
	"cube/internal/lib/stall"
	"cube/internal/model"
)

// maxAnswer is how many bytes a database may send for one command, or in one message. The database
// belongs to a tenant, so it isn't trusted.
const maxAnswer = 1 << 20

// Instance is rpc.Worker.Exec for the allocation that runs a database.
type Instance func(context.Context, api.ExecRequest) (io.ReadWriteCloser, error)

// RefusedError is a reason that waiting won't change.
type RefusedError struct{ Cause, Advice string }

func (e RefusedError) Error() string { return e.Cause + ": " + e.Advice }

// IsRefusal reports whether err wraps a RefusedError.
func IsRefusal(err error) bool {
	_, ok := errors.AsType[RefusedError](err)
	return ok
}

// These refusals need special care.
var (
	ErrNotPostgreSQL = RefusedError{"no PostgreSQL answers in the instance", "if its port is not 5432, set PGPORT, or else remove continuous from the backup block"}
	// The replay of CREATE TABLESPACE needs a directory that an earlier backup lacks.
	errTablespace = RefusedError{"continuous backups don't support tablespaces", "drop them or remove continuous, and make a new backup"}
)

// ErrStarting means that PostgreSQL runs, but doesn't accept connections yet.
var ErrStarting = errors.New("PostgreSQL is starting or replaying its log")

// describeScript prints a description. Only the instance knows the variables that come from its image or from files.
const describeScript = `printf '%s\0' "${POSTGRES_USER:-$(cat "$POSTGRES_USER_FILE")}" \
	"${POSTGRES_PASSWORD:-$(cat "$POSTGRES_PASSWORD_FILE")}" \
	"$(sed -n 4p "$PGDATA/postmaster.pid" || echo "$PGPORT")" \
	"$(df -Pk "$PGDATA" | { read -r _; read -r _ _ _ free _; echo "$free"; })" \
	"$(readlink "$PGDATA/pg_wal")" "$PGDATA$(command -v postgres)$(command -v psql)"`

// description is what an instance says about its database.
type description struct {
	user, password string
	port           uint16
	free           int64 // KiB on the data's disk; 0 if unknown
	linkedLog      bool  // pg_wal is a symbolic link
	installed      bool  // the image has signs of PostgreSQL
}

// describe returns PostgreSQL's defaults if the image has no shell.
func (i Instance) describe(ctx context.Context) (description, error) {
	session, err := i(ctx, api.ExecRequest{Command: []string{"sh", "-c", describeScript}})
	if err != nil {
		return description{}, err
	}
	var text bytes.Buffer
	out := &limitedWriter{to: &text}
	out.remaining.Store(maxAnswer)
	code, err := (&attach.Client{Stdout: out, Stderr: io.Discard}).Run(ctx, session)
	noShell := code == 126 || code == 127
	failed := err != nil || code != 0
	if failed && !noShell {
		return description{}, cmp.Or(err, fmt.Errorf("the instance's shell exited with code %d", code))
	}
	const fields = 7 // describeScript ends each of its six values with a NUL, so an empty field follows.
	f := strings.SplitN(text.String(), "\x00", fields)
	if len(f) != fields {
		f = make([]string, fields)
	}
	port, _ := strconv.ParseUint(f[2], 10, 16)
	free, _ := strconv.ParseInt(f[3], 10, 64)
	return description{
		user:      cmp.Or(f[0], "postgres"),
		password:  f[1],
		port:      cmp.Or(uint16(port), 5432),
		free:      free,
		linkedLog: f[4] != "",
		installed: f[5] != "",
	}, nil
}

type limitedWriter struct {
	to        io.Writer
	remaining atomic.Int64
}

func (w *limitedWriter) Write(p []byte) (int, error) {
	if w.remaining.Add(-int64(len(p))) < 0 {
		return 0, errors.New("the answer is too long")
	}
	return w.to.Write(p)
}

// connection is a session with PostgreSQL. It goes through a port forward, so it comes from the instance's own loopback
// interface, which the official image trusts.
type connection struct {
	// After signing in, the session bypasses pgconn.PgConn, which would store any number of parameters that the
	// server reports.
	wire  *pgproto3.Frontend
	conn  net.Conn
	input limitedWriter
	close func() error // returns why the forward has failed, if it has
}

// sessionKind is a value of the connection parameter "replication".
type sessionKind string

const (
	forSQL sessionKind = "false"
	forLog sessionKind = "true"
	// forBackup takes SQL too. Like that of pg_basebackup, such a session doesn't hold up a smart shutdown.
	forBackup sessionKind = "database"
)

// connect opens a session, which outlives ctx. One of the kind forLog has no database.
func (i Instance) connect(ctx context.Context, d description, kind sessionKind, database string) (*connection, error) {
	config, err := pgconn.ParseConfig("host=127.0.0.1 user=cube password=none sslmode=disable")
	if err != nil {
		return nil, err
	}
	config.User, config.Password = d.user, d.password
	config.Database = database
	config.MaxProtocolMessageBodyLen = maxAnswer
	config.RuntimeParams = map[string]string{"application_name": "cube_backup", "search_path": "pg_catalog",
		"replication": string(kind)}

	near, far := net.Pipe()
	greeting := &greetingFilter{to: far}
	c := &connection{conn: near, input: limitedWriter{to: greeting}}
	c.input.remaining.Store(maxGreeting)
	lifetime, cancel := context.WithCancel(context.WithoutCancel(ctx))
	ended := make(chan error, 1)
	go func() {
		defer far.Close()
		defer close(ended)
		session, err := i(lifetime, api.ExecRequest{Port: d.port})
		if err == nil {
			_, err = (&attach.Client{Stdin: far, Stdout: &c.input, Stderr: io.Discard}).Run(lifetime, session)
		}
		if lifetime.Err() == nil && !errors.Is(err, io.ErrClosedPipe) {
			ended <- err
		}
	}()
	c.close = func() error {
		cancel()
		near.Close()
		return <-ended
	}
	var dialed atomic.Bool // After an error, pgconn dials again to cancel the command.
	config.DialFunc = func(context.Context, string, string) (net.Conn, error) {
		if dialed.Swap(true) {
			return nil, net.ErrClosed
		}
		return near, nil
	}
	session, err := pgconn.ConnectConfig(ctx, config)
	if err != nil {
		forwardErr := c.close()
		return nil, connectError(d, err, cmp.Or(forwardErr, context.Cause(ctx)))
	}
	greeting.over.Store(true)
	c.wire = session.Frontend()
	return c, nil
}

const maxGreeting = 8 << 10 // bytes

// costlyHash matches a request for 100,000 or more rounds of SCRAM. The default is 4,096, and ten million would keep
// the leader busy for seconds.
var costlyHash = regexp.MustCompile(`,i=\+?\d{6}`)

// greetingFilter checks what a server sends until the session is open.
type greetingFilter struct {
	to   io.Writer
	seen []byte
	over atomic.Bool
}

func (g *greetingFilter) Write(p []byte) (int, error) {
	if !g.over.Load() {
		g.seen = append(g.seen, p...)
		if costlyHash.Match(g.seen) {
			return 0, RefusedError{"the database's password takes too long to hash", "set scram_iterations below 100000"}
		}
	}
	return g.to.Write(p)
}

// These are SQLSTATE codes. See the appendix "PostgreSQL Error Codes" of its manual.
const (
	classInvalidAuthorization = "28" // a prefix
	codeInvalidCatalogName    = "3D000"
	codeInsufficientPrivilege = "42501"
	codeTooManyConnections    = "53300"
	codeCannotConnectNow      = "57P03"
	codeUndefinedFile         = "58P01"
)

func connectError(d description, err, forward error) error {
	code := codeOf(err)
	switch {
	case code == codeCannotConnectNow:
		return ErrStarting
	case strings.HasPrefix(code, classInvalidAuthorization), code == codeInsufficientPrivilege:
		return RefusedError{plain(err).Error(), "POSTGRES_USER must be a superuser, whom pg_hba.conf allows to connect and to replicate from 127.0.0.1"}
	case code != "":
		return plain(err)
	case !d.installed && (forward == nil || api.CodeOf(forward) == api.CodeConflict):
		return ErrNotPostgreSQL
	}
	return cmp.Or(forward, fmt.Errorf("PostgreSQL does not answer on port %d", d.port))
}

// serverError is a message from PostgreSQL, made fit for the screen.
type serverError struct{ cause *pgconn.PgError }

func (e serverError) Unwrap() error { return e.cause }
func (e serverError) Error() string {
	return "PostgreSQL says: " + brief.Text(model.SanitizeText(e.cause.Message), 200)
}

func plain(err error) error {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return serverError{e}
	} else if err != nil {
		return errors.New("the connection to PostgreSQL was lost")
	}
	return nil
}

// codeOf returns an error's SQLSTATE, or "".
func codeOf(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Code
	}
	return ""
}

var errProtocol = errors.New("the database sent an unexpected answer")

// run sends a command, and passes each message of the answer to handle, which may send further messages. The answer
// may have at most limit bytes.
func (c *connection) run(ctx context.Context, command string, limit int64, handle func(pgproto3.BackendMessage)) error {
	defer context.AfterFunc(ctx, func() { c.conn.Close() })()
	c.input.remaining.Store(limit)
	c.wire.Send(&pgproto3.Query{String: command})
	for {
		_ = c.wire.Flush() // Receiving reports the failure.
		message, err := c.wire.Receive()
		if err != nil {
			return cmp.Or(context.Cause(ctx), plain(err))
		}
		switch m := message.(type) {
		case *pgproto3.ErrorResponse:
			return plain(pgconn.ErrorResponseToPgError(m))
		case *pgproto3.ReadyForQuery:
			return nil
		}
		handle(message)
		stall.Progress(ctx)
	}
}

// query runs a command, and stores the first columns of its row. The targets are strings, numbers or booleans.
func (c *connection) query(ctx context.Context, command string, targets ...any) error {
	stored := 0
	err := c.run(ctx, command, maxAnswer, func(m pgproto3.BackendMessage) {
		row, ok := m.(*pgproto3.DataRow)
		if !ok {
			return
		}
		for ; stored < min(len(targets), len(row.Values)); stored++ {
			value := string(row.Values[stored])
			if text, ok := targets[stored].(*string); ok {
				*text = value
			} else if _, err := fmt.Sscan(value, targets[stored]); err != nil {
				return
			}
		}
	})
	if err == nil && stored < len(targets) {
		return errProtocol
	}
	return err
}
