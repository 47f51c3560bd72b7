package fsm

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"io"
	"math"
	"slices"

	"cube/api"
	"cube/internal/lib/stored"
	"cube/internal/model"
)

// snapshotReader reads a snapshot and computes its digest.
type snapshotReader struct {
	from   *bufio.Reader
	sum    hash.Hash
	format uint16
	// unreadable is the first thing in the content that this build doesn't understand. Only the digest can tell whether
	// the file is damaged or comes from another build, so reading goes on.
	unreadable error
}

var (
	errEndsEarly = errors.New("unexpected end")
	errReading   = errors.New("read failed")
)

// readError distinguishes truncated snapshots from read errors.
func readError(err error) error {
	if err == io.EOF {
		return errEndsEarly
	}
	return fmt.Errorf("%w: %w", errReading, err)
}

func openSnapshot(r io.Reader) (*snapshotReader, error) {
	src := &snapshotReader{from: bufio.NewReaderSize(r, blockSize), sum: sha256.New()}
	head, err := src.take(uint64(SnapshotHeadSize))
	if err != nil {
		return nil, err
	}
	if string(head[:len(snapshotMagic)]) != snapshotMagic {
		return nil, errors.New("not a Cube snapshot")
	}
	src.format = binary.LittleEndian.Uint16(head[len(snapshotMagic):])
	if src.format == 0 {
		return nil, errors.New("the snapshot has no format")
	}
	if src.format > LatestVersion {
		return nil, fmt.Errorf("it was %w", stored.Newer(int(src.format), int(LatestVersion)))
	}
	return src, nil
}

// take reads n bytes. It grows the buffer as data arrives so that a corrupt length can't cause a huge allocation.
func (src *snapshotReader) take(n uint64) ([]byte, error) {
	if n > maxBlock {
		return nil, fmt.Errorf("invalid block size %d", n)
	}
	var b bytes.Buffer
	if _, err := io.CopyN(&b, src.from, int64(n)); err != nil {
		return nil, readError(err)
	}
	src.sum.Write(b.Bytes())
	return b.Bytes(), nil
}

func (src *snapshotReader) ReadByte() (byte, error) {
	c, err := src.from.ReadByte()
	if err != nil {
		return 0, readError(err)
	}
	src.sum.Write([]byte{c})
	return c, nil
}

// read restores the tables up to the given section, and verifies the whole snapshot. The tables that are newer than the
// snapshot stay empty.
func (src *snapshotReader) read(l *loader, upTo uint8) error {
	for next := sectionState; ; next++ {
		tag, err := src.ReadByte()
		if err != nil {
			return err
		}
		i := slices.IndexFunc(schema, func(t tableSchema) bool { return t.section == tag })
		complete := tag == sectionEnd && next > layoutOf(1).lastSection
		if !complete && (tag != next || i < 0) {
			src.unreadable = cmp.Or(src.unreadable, fmt.Errorf("unexpected section %d after section %d", tag, next-1))
		}
		if tag == sectionEnd {
			return src.end()
		}
		err = src.blocks(func(block []byte) {
			if src.unreadable == nil && tag <= upTo {
				src.unreadable = schema[i].restoreRows(l, newReader(block, src.format))
			}
		})
		if err != nil {
			return err
		}
	}
}

// blocks reads a section, and passes each of its blocks to use.
func (src *snapshotReader) blocks(use func([]byte)) error {
	for {
		n, err := binary.ReadUvarint(src)
		if err != nil || n == 0 {
			return err
		}
		block, err := src.take(n)
		if err != nil {
			return err
		}
		use(block)
	}
}

func (t tableSchema) restoreRows(l *loader, r reader) error {
	for len(r.B) > 0 {
		t.restore(l, &r)
		if r.Err != nil {
			return fmt.Errorf("section %d: %w", t.section, r.Err)
		}
	}
	return nil
}

// end verifies the digest, and checks that there is no trailing data and that all content was understood.
func (src *snapshotReader) end() error {
	want := src.sum.Sum(nil)
	got, err := src.take(sha256.Size)
	if err != nil {
		return err
	}
	if !bytes.Equal(got, want) {
		return errors.New("digest mismatch")
	}
	_, err = src.from.ReadByte()
	switch {
	case err == nil:
		return errors.New("unexpected data after the end of the snapshot")
	case err != io.EOF:
		return readError(err)
	case src.unreadable == nil:
		return nil
	case src.format == 1:
		return fmt.Errorf("it was %w (%v)", stored.ErrTooOld, src.unreadable)
	}
	return fmt.Errorf("it was %w (%v)", stored.ErrOtherBuild, src.unreadable)
}

// Inspect verifies a persisted snapshot and returns its header. The error is an *api.Error. It has the code
// api.CodeIncompatible if the snapshot is intact. It wraps the reader's error if reading failed, and else ErrDamaged.
func Inspect(r io.Reader) (Header, error) {
	src, err := openSnapshot(r)
	if err != nil {
		return Header{}, snapshotError(err)
	}
	s := newState()
	err = src.read(&loader{state: s}, sectionState)
	h := Header{Format: src.format, Index: s.index, ClusterID: s.clusterID, Epoch: s.epoch, FSMVersion: s.fsmVersion}
	return h, snapshotError(err)
}

func snapshotError(err error) error {
	switch {
	case err == nil:
		return nil
	case stored.IsIncompatible(err):
		return api.Errorf(api.CodeIncompatible, "failed to read snapshot: %w", err)
	case errors.Is(err, errReading):
		return api.Errorf(api.CodeInternal, "failed to read snapshot: %w", err)
	}
	return api.Errorf(api.CodeInvalid, "failed to read snapshot: %w", fmt.Errorf("the data is %w: %w",
		ErrDamaged, err))
}

// restore rebuilds the state from a snapshot written by Persist.
func restore(r io.Reader) (*state, error) {
	s := newState()
	src, err := openSnapshot(r)
	if err != nil {
		return nil, snapshotError(err)
	}
	l := loader{state: s}
	if err := src.read(&l, math.MaxUint8); err != nil {
		return nil, snapshotError(err)
	}
	l.end()
	s.recountAll()
	return s, nil
}

func (s *state) restoreState(r *reader) {
	s.index = r.Uvarint()
	s.clusterID = r.String()
	s.epoch, s.counter, s.fsmVersion = r.Uvarint32(), r.Uvarint32(), r.Uvarint16()
	s.now, s.freed = r.Varint(), r.Uvarint()
	if formatOf(s.fsmVersion) != r.format {
		r.Fail("format %d has FSM version %d", r.format, s.fsmVersion)
	}
	for i := range r.Count(2) {
		changed, deleted := r.Uvarint(), r.Uvarint()
		if i < int(tableCount) {
			s.changed[i], s.deleted[i] = changed, deleted
		}
	}
	r.json(&s.ancestry)
	if s.clusterID != "" {
		s.text = model.NewIDText(s.clusterID)
	}
}

// loader collects index keys during a restore. Sorting and bulk-loading them at the end is three times faster than
// inserting them one by one. The loader also tracks which name handles refer to nodes and which refer to jobs.
type loader struct {
	*state
	last   api.ID
	nodes  []bool
	jobs   []bool
	bySlot []slotKey
	byNode []nodeKey
	held   []heldPort
}

// begin runs before the first allocation is restored, when all nodes and jobs are known.
func (l *loader) begin() {
	l.nodes, l.jobs = make([]bool, len(l.names)), make([]bool, len(l.names))
	l.state.nodes.rows.Scan(func(n nodeRow) bool { l.nodes[n.handle] = true; return true })
	l.state.jobs.rows.Scan(func(j *job) bool { l.jobs[j.handle] = j.current() != nil; return true })
}

// end fills the indexes that are not ordered by allocation ID.
func (l *loader) end() {
	load(l.allocations.bySlot, l.bySlot, slotLess)
	for i := 1; i < len(l.bySlot); i++ {
		if older := l.bySlot[i-1]; older.sameSlot(l.bySlot[i]) {
			a, _ := l.allocations.get(older.id)
			l.allocations.markFollowed(a)
		}
	}
	load(l.allocations.byNode, l.byNode, nodeLess)
	load(l.ports.held, l.held, heldLess)
}

func load[T any](into interface{ Load(T) (T, bool) }, rows []T, less func(a, b T) bool) {
	slices.SortFunc(rows, func(a, b T) int {
		switch {
		case less(a, b):
			return -1
		case less(b, a):
			return 1
		}
		return 0
	})
	for _, row := range rows {
		into.Load(row)
	}
}

// recountAll rebuilds the data that is not persisted: node counters, job counters and the set of slots with too many
// terminal allocations.
func (s *state) recountAll() {
	type sum struct {
		held          api.Resources
		live, running int32
	}
	sums := make([]sum, len(s.names))
	s.allocations.rows.Scan(func(a allocation) bool {
		if a.live() {
			on := &sums[a.node]
			on.held = on.held.Add(a.held)
			on.live++
			if a.phase == api.PhaseRunning {
				on.running++
			}
		}
		return true
	})
	var rows []nodeRow
	s.nodes.rows.Scan(func(n nodeRow) bool { rows = append(rows, n); return true })
	for _, n := range rows {
		on := sums[n.handle]
		n.held = on.held
		n.live = on.live
		n.running = on.running
		s.nodes.rows.Set(n)
	}
	s.recountDevices()
	for _, j := range s.jobs.all() {
		if j.current() == nil {
			continue
		}
		t, fresh := s.counters(j.handle), s.countOf(j)
		t.counts = fresh.counts
		t.healthy = fresh.healthy
		t.unhealthy = fresh.unhealthy
		t.answering = fresh.answering
		t.failing = fresh.failing
		t.occupied = fresh.occupied
		t.live = fresh.live
		t.cpu, t.memory, t.disk = fresh.cpu, fresh.memory, fresh.disk
		t.wanted = fresh.wanted
		t.current, t.currentHealthy = fresh.current, fresh.currentHealthy
		s.jobs.counters.Set(t)
	}
	s.recountSurplus()
	s.recountQuotas()
	s.stored = s.countStored()
}

func (s *state) recountSurplus() {
	var slot slotKey
	rows := 0
	s.allocations.bySlot.Scan(func(k slotKey) bool {
		if !k.sameSlot(slot) {
			slot, rows = slotKey{job: k.job, task: k.task, slot: k.slot}, 0
		}
		rows++
		if rows == keptEnded+1 {
			// Only slots with more than keptEnded rows can exceed the retention limit, so skip the rest.
			s.updateSurplus(allocation{position: position{job: k.job, task: k.task, slot: k.slot}})
		}
		return true
	})
}
