package state

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"runtime/debug"
	"strconv"
	"time"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"cube/api"
	"cube/client/core/instance"
)

// stateFormat is the format version of state.db. The client refuses to open files with a newer format.
const stateFormat = 1

// Store persists the client's state.
type Store interface {
	// Save writes the changes atomically. It returns ErrCorrupt if the store needs to be recreated.
	Save(s *Changes) error
	Close() error
}

// ErrCorrupt means that the contents of state.db cannot be trusted.
var ErrCorrupt = errors.New("state.db is corrupt")

var (
	bucketMeta        = []byte("meta")
	bucketAllocations = []byte("allocations")
	bucketSpecs       = []byte("specs")
	keyFormat         = []byte("format")
	keyNode           = []byte("node")
	keyCluster        = []byte("cluster")
)

// BoltStore is a store backed by a bbolt file. Values are checksummed because bbolt does not detect corrupted data
// pages.
type BoltStore struct {
	db   *bbolt.DB
	node string // ID of the node that owns the file
}

// OpenStore opens or creates the file at path and loads its entire contents. It returns ErrCorrupt if the contents are
// unusable. On any other error, the caller must leave the file untouched.
func OpenStore(path string) (s *BoltStore, saved *Saved, err error) {
	var file *os.File
	defer func() {
		if errors.Is(err, ErrCorrupt) && file != nil {
			_ = file.Close() // bbolt does not close the file when it panics
		}
	}()
	defer recoverCorruption(&err)()
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{
		Timeout: 5 * time.Second, FreelistType: bbolt.FreelistMapType,
		OpenFile: func(name string, flag int, mode os.FileMode) (*os.File, error) {
			f, err := os.OpenFile(name, flag, mode)
			file = f
			return f, err
		},
	})
	if err != nil {
		if isSystemError(err) {
			return nil, nil, fmt.Errorf("failed to open %s: %w", path, err)
		}
		return nil, nil, fmt.Errorf("%w: %v", ErrCorrupt, err)
	}
	saved, err = load(db, file)
	if err != nil {
		_ = db.Close()
		return nil, nil, err
	}
	return &BoltStore{db: db}, saved, nil
}

// recoverCorruption turns bbolt panics into ErrCorrupt. bbolt panics on invalid pages, and a truncated file causes a
// fault when the memory map is read. Usage: defer recoverCorruption(&err)().
func recoverCorruption(err *error) func() {
	before := debug.SetPanicOnFault(true)
	return func() {
		debug.SetPanicOnFault(before)
		if p := recover(); p != nil {
			*err = fmt.Errorf("%w: %v", ErrCorrupt, p)
		}
	}
}

// isSystemError reports whether err is an operating system error rather than a problem with the file's contents.
func isSystemError(err error) bool {
	var path *os.PathError
	var call *os.SyscallError
	return errors.As(err, &path) || errors.As(err, &call) || errors.Is(err, bolterrors.ErrTimeout)
}

func load(db *bbolt.DB, file *os.File) (*Saved, error) {
	saved := &Saved{Specs: map[SpecKey][]byte{}}
	err := db.View(func(tx *bbolt.Tx) error {
		info, err := file.Stat()
		if err != nil {
			return err
		}
		if info.Size() < tx.Size() {
			return fmt.Errorf("%w: truncated to %d of %d bytes", ErrCorrupt, info.Size(), tx.Size())
		}
		meta := tx.Bucket(bucketMeta)
		if meta == nil {
			return nil // the file is new
		}
		if err := loadMeta(meta, saved); err != nil {
			return err
		}
		if err := loadAllocations(tx.Bucket(bucketAllocations), saved); err != nil {
			return err
		}
		return loadSpecs(tx.Bucket(bucketSpecs), saved)
	})
	return saved, err
}

func loadMeta(meta *bbolt.Bucket, saved *Saved) error {
	format, err := verifyChecksum(meta.Get(keyFormat))
	if err != nil {
		return err
	}
	n, err := strconv.Atoi(string(format))
	if err != nil {
		return fmt.Errorf("%w: invalid format %q", ErrCorrupt, format)
	}
	if n > stateFormat {
		return api.Errorf(api.CodeIncompatible,
			"state.db was written by a newer version of Cube (format %d, but this version supports up to %d)",
			n, stateFormat)
	}
	node, err := verifyChecksum(meta.Get(keyNode))
	if err != nil {
		return err
	}
	saved.Node = string(node)
	if v := meta.Get(keyCluster); v != nil {
		return decode(v, &saved.Cluster)
	}
	return nil
}

func loadAllocations(b *bbolt.Bucket, saved *Saved) error {
	if b == nil {
		return fmt.Errorf("%w: the allocations bucket is missing", ErrCorrupt)
	}
	return b.ForEach(func(_, v []byte) error {
		var a instance.State
		if err := decode(v, &a); err != nil {
			return err
		}
		saved.Allocations = append(saved.Allocations, a)
		return nil
	})
}

func loadSpecs(b *bbolt.Bucket, saved *Saved) error {
	if b == nil {
		return fmt.Errorf("%w: the specs bucket is missing", ErrCorrupt)
	}
	return b.ForEach(func(k, v []byte) error {
		body, err := verifyChecksum(v)
		if err != nil {
			return err
		}
		if len(k) < 8 {
			return fmt.Errorf("%w: invalid key length %d", ErrCorrupt, len(k))
		}
		key := SpecKey{Version: binary.BigEndian.Uint64(k), Job: string(k[8:])}
		saved.Specs[key] = append([]byte(nil), body...)
		return nil
	})
}

// Save writes the changes in one transaction.
func (s *BoltStore) Save(changes *Changes) error {
	return s.update(func(tx *bbolt.Tx) error {
		meta, err := s.createBuckets(tx)
		if err != nil {
			return err
		}
		if changes.Cluster != nil {
			if err := meta.Put(keyCluster, addChecksum(changes.Cluster)); err != nil {
				return err
			}
		}
		allocations := tx.Bucket(bucketAllocations)
		for id, v := range changes.Allocations {
			k := binary.BigEndian.AppendUint64(nil, uint64(id))
			if err := put(allocations, k, v); err != nil {
				return err
			}
		}
		specs := tx.Bucket(bucketSpecs)
		for key, v := range changes.Specs {
			k := append(binary.BigEndian.AppendUint64(nil, key.Version), key.Job...)
			if err := put(specs, k, v); err != nil {
				return err
			}
		}
		return nil
	})
}

// createBuckets initializes a new file. It does nothing if the file is already initialized.
func (s *BoltStore) createBuckets(tx *bbolt.Tx) (meta *bbolt.Bucket, err error) {
	if meta := tx.Bucket(bucketMeta); meta != nil {
		return meta, nil
	}
	for _, name := range [][]byte{bucketMeta, bucketAllocations, bucketSpecs} {
		if _, err := tx.CreateBucket(name); err != nil {
			return nil, err
		}
	}
	meta = tx.Bucket(bucketMeta)
	if err := meta.Put(keyFormat, addChecksum(strconv.AppendInt(nil, stateFormat, 10))); err != nil {
		return nil, err
	}
	return meta, meta.Put(keyNode, addChecksum([]byte(s.node)))
}

func (s *BoltStore) update(f func(tx *bbolt.Tx) error) (err error) {
	defer recoverCorruption(&err)()
	return s.db.Update(f)
}

// Close closes the file.
func (s *BoltStore) Close() error { return s.db.Close() }

func put(b *bbolt.Bucket, key, value []byte) error {
	if value == nil {
		return b.Delete(key)
	}
	return b.Put(key, addChecksum(value))
}

// addChecksum prepends a checksum to v.
func addChecksum(v []byte) []byte {
	return append(binary.BigEndian.AppendUint32(make([]byte, 0, len(v)+4), checksum(v)), v...)
}

func verifyChecksum(v []byte) ([]byte, error) {
	if len(v) < 4 || binary.BigEndian.Uint32(v) != checksum(v[4:]) {
		return nil, fmt.Errorf("%w: checksum mismatch in %d-byte value", ErrCorrupt, len(v))
	}
	return v[4:], nil
}

func checksum(v []byte) uint32 { return crc32.Checksum(v, crc32.MakeTable(crc32.Castagnoli)) }

// Encode returns the JSON encoding of v, without a checksum.
func Encode(v any) ([]byte, error) {
	b, err := json.Marshal(v)
	if err != nil {
		return nil, fmt.Errorf("failed to encode state: %w", err)
	}
	return b, nil
}

// decode verifies the checksum in v and decodes the payload.
func decode(v []byte, into any) error {
	body, err := verifyChecksum(v)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(body, into); err != nil {
		return fmt.Errorf("%w: %v", ErrCorrupt, err)
	}
	return nil
}
