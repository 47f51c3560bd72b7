package pgwal

import (
	"encoding/binary"
	"errors"
	"io"
	"time"
)

// The format is that of PostgreSQL 9.5 and later on 64-bit, little-endian machines. See xlog_internal.h, xlogrecord.h
// and xact.h in its source.
const (
	shortPageHeader, longPageHeader = 24, 40 // bytes
	continuesRecord, hasLongHeader  = 1, 2   // flags of a page

	recordHeader = 24 // bytes
	recordPrefix = 64 // bytes; enough for the time of a transaction
	alignment    = 8

	// These are offsets in a page's header.
	pageFlagsAt     = 2
	pageAddressAt   = 8
	pageRemainingAt = 16 // how many bytes are left of a record from the previous page

	// These are offsets in a record's header.
	recordInfoAt    = 16
	recordManagerAt = 17

	preparedTimeAt = 16 // offset of the time in the data of opPrepare

	transactionManager = 1
	operationMask      = 0x70
	opPrepare          = 0x10
	opAbortPrepared    = 0x40 // the last of the operations that commit, prepare or abort

	tagTopTransaction, tagOrigin, tagLongData, tagShortData = 252, 253, 254, 255

	epoch = 946684800_000000 // 2000-01-01, in Unix microseconds
)

// ErrFormat means that a log can be replayed as a whole, but not searched.
var ErrFormat = errors.New("the log of this PostgreSQL has an unknown format, so it can only be restored as a whole")

// Find reads a log that begins at the start of a page, and returns where it must end to restore a moment: after the
// last transaction that ended by then. Stopping just before the next one would be too late, because DROP DATABASE logs
// the deletion of its files before it commits. If reading fails, Find also returns the position that it has so far.
func Find(log io.Reader, start LSN, moment time.Time) (LSN, error) {
	f := finder{moment: moment, end: start}
	page := make([]byte, PageSize)
	for at := start; ; at += PageSize {
		n, readErr := io.ReadFull(log, page)
		if err := f.scan(at, page[:n]); err != nil {
			return f.end, err
		}
		logEnded := readErr == io.EOF || readErr == io.ErrUnexpectedEOF
		if f.passed || logEnded {
			return f.end, nil
		}
		if readErr != nil {
			return f.end, readErr
		}
	}
}

type finder struct {
	moment time.Time
	end    LSN
	passed bool   // a later transaction was seen
	record []byte // the prefix of the current record; empty if it began before the log
}

func (f *finder) scan(at LSN, page []byte) error {
	le := binary.LittleEndian
	if len(page) < shortPageHeader || le.Uint16(page) == 0 { // pg_switch_wal leaves the rest of a segment empty.
		return nil
	}
	if LSN(le.Uint64(page[pageAddressAt:])) != at {
		return ErrFormat
	}
	flags := le.Uint16(page[pageFlagsAt:])
	offset := int64(shortPageHeader)
	var remaining int64 // bytes of the current record, from offset on
	if flags&hasLongHeader != 0 {
		offset = longPageHeader
	}
	if flags&continuesRecord != 0 { // Otherwise, a crash has cut off any record from the previous page.
		remaining = int64(le.Uint32(page[pageRemainingAt:]))
	}
	size := int64(len(page))
	for offset+alignment <= size && !f.passed {
		begins := remaining == 0
		if begins {
			f.record = f.record[:0]
			remaining = int64(le.Uint32(page[offset:]))
			if remaining == 0 {
				return nil
			}
		}
		part := page[offset:min(offset+remaining, size)]
		if begins || len(f.record) > 0 {
			f.record = append(f.record, part[:min(len(part), recordPrefix-len(f.record))]...)
		}
		offset = (offset + remaining + alignment - 1) &^ (alignment - 1)
		if offset > size {
			return nil
		}
		if err := f.finishRecord(at + LSN(offset)); err != nil {
			return err
		}
		remaining = 0
	}
	return nil
}

func (f *finder) finishRecord(end LSN) error {
	r := f.record
	if len(r) < recordHeader {
		return nil
	}
	operation := r[recordInfoAt] & operationMask
	if r[recordManagerAt] != transactionManager || operation > opAbortPrepared {
		return nil
	}
	offset := dataOffset(r)
	if operation == opPrepare {
		offset += preparedTimeAt
	}
	if offset+8 > len(r) {
		return ErrFormat
	}
	sinceEpoch := int64(binary.LittleEndian.Uint64(r[offset:]))
	f.passed = time.UnixMicro(epoch + sinceEpoch).After(f.moment)
	if !f.passed {
		f.end = end
	}
	return nil
}

// dataOffset returns where the data of a record without blocks begins, or else its length.
func dataOffset(record []byte) int {
	for i := recordHeader; i < len(record); {
		switch record[i] {
		case tagTopTransaction:
			i += 5
		case tagOrigin:
			i += 3
		case tagLongData:
			return i + 5
		case tagShortData:
			return i + 2
		default:
			return len(record)
		}
	}
	return len(record)
}
