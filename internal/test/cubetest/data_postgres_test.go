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
	"slices"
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
	// liveSegmentFile stands for the log of a database that has run in the directory.
	liveSegmentFile = "pg_wal/000000010000000000000000"
	pageHeader      = 24
	recordSize      = 64
	rowInRecord     = 34 // after the header, a tag, a length and the time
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

// replayLog adds the rows that a restore has left in the log. It fails where PostgreSQL would refuse to start.
func (p *program) replayLog() error {
	label, err := p.dir.ReadFile("backup_label")
	if errors.Is(err, fs.ErrNotExist) {
		_, noDatabase := p.dir.Stat("global/pg_control")
		_, noLog := p.dir.Stat(liveSegmentFile)
		if noDatabase == nil && noLog != nil {
			p.driver.programs.dataModel.fail("%s starts on a base without its label and its log", p.place)
		}
		return nil
	}
	log, err := p.dir.ReadFile(segmentFile)
	if err != nil {
		return err
	}
	for i := len(p.rows()); err == nil && log[recordOffset(i)] != 0; i++ {
		err = p.add(string(bytes.TrimRight(log[recordOffset(i):][rowInRecord:recordSize], "\x00")))
	}
	if lastRow := string(label); !slices.Contains(p.rows(), lastRow) {
		p.driver.programs.dataModel.fail("the log of %s ends before its base, which has %s", p.place, lastRow)
	}
	return errors.Join(err, p.dir.Remove(segmentFile), p.dir.Remove("backup_label"))
}

// checkpoint writes the files that every database has.
func (p *program) checkpoint() error {
	for _, dir := range []string{"global", "pg_wal"} {
		if err := p.dir.MkdirAll(dir, 0o700); err != nil {
			return err
		}
	}
	le, control := binary.LittleEndian, make([]byte, 40)
	le.PutUint64(control, systemOf(p.rows()))
	le.PutUint64(control[32:], uint64(endOf(p.rows())))
	control = le.AppendUint32(control, crc32.Checksum(control, crc32.MakeTable(crc32.Castagnoli)))
	return errors.Join(p.dir.WriteFile("global/pg_control", control, 0o600),
		p.dir.WriteFile(liveSegmentFile, nil, 0o600))
}

func endOf(rows []string) pgwal.LSN {
	return pgwal.LSN(segmentSize + recordOffset(len(rows)-1) + recordSize)
}

type portConn struct{ net.Conn }

func (c portConn) CloseWrite() error { return c.Close() }

func (d programDriver) DialPort(_ context.Context, h driver.Handle, _ uint16) (net.Conn, error) {
	near, far := net.Pipe()
	go func() { // The caller ends it by closing the connection.
		defer far.Close()
		if p := d.replica(h); p != nil {
			d.serveReplica(p, pgproto3.NewBackend(far, far))
		} else {
			d.servePostgres(h, pgproto3.NewBackend(far, far))
		}
	}()
	return portConn{near}, nil
}

// database returns nil if the instance runs none.
func (d programDriver) database(h driver.Handle) (_ *program, rows []string) {
	d.programs.mu.Lock()
	defer d.programs.mu.Unlock()
	for _, p := range d.programs.alive() {
		if p.handle == h && p.place.machine == d.machine && p.postgres {
			return p, p.rows()
		}
	}
	return nil, nil
}

func (d programDriver) servePostgres(h driver.Handle, wire *pgproto3.Backend) {
	if _, err := wire.ReceiveStartupMessage(); err != nil {
		return
	}
	connected, rows := d.database(h)
	if d.programs.replaying.Load() && len(rows) == 0 {
		wire.Send(&pgproto3.ErrorResponse{Severity: "FATAL", Code: "57P03"})
		_ = wire.Flush() // The caller tries again either way.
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
			if answer := d.answerInRehearsal(m.String); answer != nil {
				wire.Send(answer)
				wire.Send(ready)
				continue
			}
			p, rows := d.database(h)
			if p != connected || len(rows) == 0 {
				return
			}
			if strings.Contains(m.String, "pg_backup_start") && p.checkpoint() != nil {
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
		return fmt.Sprintf("%d 1 %s", systemOf(rows), endOf(rows))
	case strings.Contains(query, "set_config"):
		return "t"
	case strings.Contains(query, "pg_backup_start"):
		return fmt.Sprintf("%d", endOf(rows).Page())
	case strings.Contains(query, "pg_backup_stop"): // The label names the last row.
		return fmt.Sprintf("%d %s f", endOf(rows), rows[len(rows)-1])
	case strings.Contains(query, "server_version_num"):
		return "f t f t f f f f"
	case strings.Contains(query, "boot_val"): // It has no replication settings of its own.
		return "f"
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

// A last backup that is still copying when its job runs again would pause the database.
func TestContinuousBackupsNeverPause(t *testing.T) {
	withOperator(t, 1, func(o *operator) {
		db := o.apps[0]
		o.pause(150)
		o.must("volume backup now db-data_db")
		for delay := range 4 { // The last backup begins within two seconds of the stop.
			o.enter("task stop db") // Unlike must, it returns at once.
			o.pause(delay)
			o.must(o.unchanged(db))
			o.pause(30)
		}
		o.checkBackups(db)
		o.programs.mu.Lock()
		defer o.programs.mu.Unlock()
		if slices.Contains(o.programs.pauses, db.job) {
			o.fail("the database was paused")
		}
	}, variety{postgres: true}.apply)
}
