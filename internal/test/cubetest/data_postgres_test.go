package cubetest

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"cube/client/driver"
	"cube/internal/lib/pgwal"
	"cube/internal/test/tier"
)

// This file makes a program enough of a PostgreSQL for continuous backups. Its log has a commit record for each row.

const (
	segmentSize = 1 << 20 // The log begins at this position, and never fills its segment.
	segmentFile = "pg_wal/000000010000000000000001"
	pageHeader  = 24
	recordSize  = 64
	rowInRecord = 34 // after the header, a tag, a length and the time
)

func recordOffset(row int) int {
	const perPage = (pgwal.PageSize - pageHeader) / recordSize
	return row/perPage*pgwal.PageSize + pageHeader + row%perPage*recordSize
}

func logOf(rows []string) []byte {
	le, log := binary.LittleEndian, make([]byte, recordOffset(len(rows)-1)+recordSize)
	for page := 0; page < len(log); page += pgwal.PageSize {
		log[page] = 1
		le.PutUint64(log[page+8:], uint64(segmentSize+page))
	}
	for i, row := range rows {
		record := log[recordOffset(i):]
		copy(record, []byte{0: recordSize, 17: 1, 24: 255})
		le.PutUint64(record[26:], uint64(timeOf(row).Sub(time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)).Microseconds()))
		copy(record[rowInRecord:], row)
	}
	return log
}

// systemOf changes when a database starts over.
func systemOf(rows []string) uint64 { return uint64(crc32.ChecksumIEEE([]byte(rows[0]))) }

// replayLog adds the rows that a restore has left in the log.
func (p *program) replayLog() error {
	log, err := p.dir.ReadFile(segmentFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for i := len(p.rows()); err == nil && log[recordOffset(i)] != 0; i++ {
		err = p.add(string(bytes.TrimRight(log[recordOffset(i):][rowInRecord:recordSize], "\x00")))
	}
	return errors.Join(err, p.dir.Remove(segmentFile))
}

func (p *program) writeControlFile() error {
	for _, dir := range []string{"global", "pg_wal", "pg_replslot"} {
		if err := p.dir.MkdirAll(dir, 0o700); err != nil {
			return err
		}
	}
	control := []byte{16: 6, 19: 0} // in production
	binary.LittleEndian.PutUint64(control, systemOf(p.rows()))
	return p.dir.WriteFile("global/pg_control", control, 0o600)
}

type portConn struct{ net.Conn }

func (c portConn) CloseWrite() error { return c.Close() }

func (d programDriver) DialPort(_ context.Context, h driver.Handle, _ uint16) (net.Conn, error) {
	near, far := net.Pipe()
	go func() { // The caller ends it by closing the connection.
		defer far.Close()
		d.servePostgres(h, pgproto3.NewBackend(far, far))
	}()
	return portConn{near}, nil
}

// rowsOf returns nil if the instance runs no database.
func (d programDriver) rowsOf(h driver.Handle) []string {
	d.programs.mu.Lock()
	defer d.programs.mu.Unlock()
	for _, p := range d.programs.alive() {
		if p.handle == h && p.place.machine == d.machine && p.postgres {
			return p.rows()
		}
	}
	return nil
}

func (d programDriver) servePostgres(h driver.Handle, wire *pgproto3.Backend) {
	if _, err := wire.ReceiveStartupMessage(); err != nil {
		return
	}
	ready := &pgproto3.ReadyForQuery{TxStatus: 'I'}
	wire.Send(&pgproto3.AuthenticationOk{})
	wire.Send(ready)
	for wire.Flush() == nil {
		message, err := wire.Receive()
		if err != nil {
			return
		}
		switch m := message.(type) {
		case *pgproto3.CopyDone:
			wire.Send(ready)
		case *pgproto3.Query:
			rows := d.rowsOf(h)
			if len(rows) == 0 && m.String != "SELECT" { // That is all that a rehearsal is asked.
				return
			}
			if _, position, streams := strings.Cut(m.String, " PHYSICAL "); streams {
				wire.Send(&pgproto3.CopyBothResponse{})
				wire.Send(logFrom(position, rows))
				continue
			}
			wire.Send(&pgproto3.DataRow{Values: bytes.Fields([]byte(answerTo(m.String, rows)))})
			wire.Send(ready)
		}
	}
}

func logFrom(position string, rows []string) *pgproto3.CopyData {
	from, _ := pgwal.ParseLSN(position) // Cube has printed it.
	header := []byte{0: 'w', 24: 0}
	binary.BigEndian.PutUint64(header[1:], uint64(from))
	return &pgproto3.CopyData{Data: append(header, logOf(rows)[from-segmentSize:]...)}
}

func answerTo(query string, rows []string) string {
	switch {
	case query == "IDENTIFY_SYSTEM":
		return fmt.Sprintf("%d 1 %s", systemOf(rows), pgwal.LSN(segmentSize+len(logOf(rows))))
	case strings.Contains(query, "server_version_num"):
		return "f t f t f f f f"
	case strings.Contains(query, "data_directory"):
		return fmt.Sprintf("/data %d t f", segmentSize)
	}
	return ""
}

func TestDeadMachineCostsSecondsWithContinuousBackups(t *testing.T) {
	withOperator(t, 1, func(o *operator) {
		db := o.apps[0]
		o.consents = true
		o.must(o.rewritten(db, `"1m"`, `"1h"`))
		o.pause(60)
		before := o.dataOf(db)
		o.lose(o.named(before.machine))
		o.must("node recover " + before.machine)
		if !db.settled || !continues(o.dataOf(db).rows, before.rows[:len(before.rows)-2]) {
			o.fail("db has %q, after %q", o.dataOf(db).rows, before.rows)
		}
	}, variety{postgres: true}.apply)
}

func TestImportAfterTheSnapshotIsNoDatabaseThatStartedOver(t *testing.T) {
	tier.Slow(t)
	withOperator(t, 1, func(o *operator) {
		db := o.apps[0]
		o.consents = true
		o.importRows(db)
		o.pause(30)
		o.must("volume move db-data_db -to " + machineAfter(o.dataOf(db).machine))
		o.rebuildServers()
		o.checkBackups(db)
	}, variety{postgres: true}.apply)
}
