package fsm

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash"
	"io"

	"cube/fsm/rowtree"
)

// snapshotWriter writes a snapshot and computes its digest. Errors are sticky: after the first one, all writes are
// no-ops.
type snapshotWriter struct {
	writer              // the current block
	to        io.Writer // destination for completed blocks
	sum       hash.Hash // digest of everything written
	nameIndex []uint32  // nameIndex maps each handle to a position in the snapshot's name list.
	err       error
}

func (k *snapshotWriter) raw(p []byte) {
	if k.err == nil {
		k.sum.Write(p)
		_, k.err = k.to.Write(p)
	}
}

// section writes a section. The callback writes the rows and must call k.row after each one.
func (k *snapshotWriter) section(tag uint8, fill func()) {
	k.raw([]byte{tag})
	fill()
	k.flush()
	k.raw([]byte{0})
}

func (k *snapshotWriter) row() bool {
	if len(k.B) >= blockSize {
		k.flush()
	}
	return k.err == nil
}

func (k *snapshotWriter) flush() {
	if len(k.B) > 0 {
		k.raw(binary.AppendUvarint(nil, uint64(len(k.B))))
		k.raw(k.B)
		k.B = k.B[:0]
	}
}

func (k *snapshotWriter) name(handle uint32) { k.Uvarint(uint64(k.nameIndex[handle])) }

func (k *snapshotWriter) json(v any) {
	b, err := k.encodeJSON(v)
	if err != nil && k.err == nil {
		k.err = err
	}
	k.Bytes(b)
}

// persistJSON writes a table whose rows are stored as JSON.
func persistJSON[T any](k *snapshotWriter, rows rowtree.Tree[T]) {
	rows.Scan(func(row T) bool {
		k.json(row)
		return k.row()
	})
}

// Persist streams the state to w. Equal states produce the same bytes on every server.
func (s *Snapshot) Persist(w io.Writer) error {
	_, err := s.persist(w)
	if err != nil {
		return fmt.Errorf("failed to write snapshot at index %d: %w", s.index, err)
	}
	return nil
}

// Fingerprint returns the digest of Persist's output. Equal states have equal fingerprints.
func (s *Snapshot) Fingerprint() [32]byte {
	sum, err := s.persist(io.Discard)
	if err != nil {
		// Encoding should never fail, because every value in the state was decoded from the log.
		panic(fmt.Sprintf("fsm: failed to fingerprint state at index %d: %v", s.index, err))
	}
	return sum
}

func (t *tables) persist(w io.Writer) (digest [sha256.Size]byte, err error) {
	k := &snapshotWriter{format: formatOf(t.fsmVersion), to: w, sum: sha256.New()}
	k.raw(binary.LittleEndian.AppendUint16([]byte(snapshotMagic), k.format))
	lastSection := layoutOf(k.format).lastSection
	for _, table := range schema {
		if table.section != 0 && table.section <= lastSection {
			k.section(table.section, func() { table.persist(t, k) })
		}
	}
	k.raw([]byte{sectionEnd})
	k.sum.Sum(digest[:0])
	if k.err == nil {
		_, k.err = w.Write(digest[:])
	}
	return digest, k.err
}

func (t *tables) persistState(k *snapshotWriter) {
	k.Uvarint(t.index)
	k.String(t.clusterID)
	k.Uvarint(uint64(t.epoch))
	k.Uvarint(uint64(t.counter))
	k.Uvarint(uint64(t.fsmVersion))
	k.Varint(t.now)
	k.Uvarint(t.freed)
	count := layoutOf(k.format).tableCount
	k.Uvarint(uint64(count))
	for i := range count {
		k.Uvarint(t.changed[i])
		k.Uvarint(t.deleted[i])
	}
	k.json(t.ancestry)
}
