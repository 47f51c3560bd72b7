package raftnode

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/debug"
	"time"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"cube/api"
)

// checkRaftFile detects an empty or truncated raft.db before bbolt opens it. Otherwise, reading beyond the end of the
// file would crash the process, and an empty file would make the server start afresh and forget its votes.
func checkRaftFile(path string, m *marker) error {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist) && m == nil:
		return nil
	case errors.Is(err, fs.ErrNotExist):
		return dataLossError(path, "the file is missing", filepath.Dir(path))
	case err != nil:
		return fmt.Errorf("failed to read Raft log: %w", err)
	case info.Size() == 0 && m == nil:
		return nil
	case info.Size() == 0:
		return dataLossError(path, "the file is empty", filepath.Dir(path))
	}
	want, err := checkBolt(path, info.Size())
	if err != nil {
		return corruptionError(path, err)
	}
	if info.Size() < want {
		return dataLossError(path, fmt.Sprintf("truncated to %d of %d bytes", info.Size(), want), filepath.Dir(path))
	}
	return nil
}

// checkBolt returns the expected size of the database and, unless the file is truncated, reads every page to detect
// corruption. bbolt also scans the pages in openBolt, but does so in its own goroutine, where we can't recover from a
// panic.
func checkBolt(path string, have int64) (size int64, err error) {
	defer recoverFault(&err)
	defer guardFaults()()
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true, Timeout: time.Second})
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	err = db.View(func(tx *bbolt.Tx) error {
		size = tx.Size()
		if size > have {
			return nil
		}
		return tx.ForEach(func(name []byte, b *bbolt.Bucket) error {
			var last []byte
			return b.ForEach(func(key, _ []byte) error {
				// This prevents an infinite loop if a corrupt page refers to itself.
				if last != nil && bytes.Compare(last, key) >= 0 {
					return fmt.Errorf("keys in bucket %q are out of order", name)
				}
				last = key
				return nil
			})
		})
	})
	return size, err
}

// openBolt opens raft.db. NoFreelistSync avoids writing the freelist, which grows with the log, on every commit; bbolt
// rebuilds it by scanning the file on open. If noSync is set, writes are not synced to disk.
func openBolt(path string, noSync bool) (b *raftboltdb.BoltStore, err error) {
	defer func() {
		if err != nil {
			err = corruptionError(path, err)
		}
	}()
	defer recoverFault(&err)
	defer guardFaults()()
	return raftboltdb.New(raftboltdb.Options{
		Path:                    path,
		MsgpackUseNewTimeFormat: true,
		NoSync:                  noSync,
		BoltOptions: &bbolt.Options{
			NoGrowSync:     noSync,
			Timeout:        time.Second,
			NoFreelistSync: true,
			FreelistType:   bbolt.FreelistMapType,
		},
	})
}

// recoverFault recovers from a panic and stores it in *err. bbolt panics on corrupt pages and mmap faults.
func recoverFault(err *error) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("%v", p)
	}
}

// guardFaults turns mmap faults, which would otherwise crash the process, into panics that recoverFault can catch. It
// applies to the current goroutine until the returned function is called.
func guardFaults() (restore func()) {
	old := debug.SetPanicOnFault(true)
	return func() { debug.SetPanicOnFault(old) }
}

func dataLossError(path, what, dir string) error {
	return api.Errorf(api.CodeConflict,
		"%s has lost data: %s. This server cannot safely vote. Restore %s from a backup, or delete that directory and start with -join",
		path, what, dir)
}

func corruptionError(path string, err error) error {
	if isFull(err) {
		return api.Errorf(api.CodeUnavailable, "no space left for %s (%w): free up disk space and restart the agent",
			path, err)
	}
	return api.Errorf(api.CodeConflict,
		"%s is corrupt (%w): restore %s from a backup, or delete only that directory and start with -join", path,
		err, filepath.Dir(path))
}
