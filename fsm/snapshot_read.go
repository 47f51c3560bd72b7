package fsm

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"io"
	"slices"

	"cube/api"
	"cube/internal/model"
)

// snapshotReader reads a snapshot and computes its digest.
type snapshotReader struct {
	from   *bufio.Reader
	sum    hash.Hash
	format uint16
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
	head, err := src.take(uint64(len(snapshotMagic) + 2))
	if err != nil {
		return nil, err
	}
	if string(head[:len(snapshotMagic)]) != snapshotMagic {
		return nil, errors.New("not a Cube snapshot")
	}
	src.format = binary.LittleEndian.Uint16(head[len(snapshotMagic):])
	if src.format > snapshotFormat {
		return nil, fmt.Errorf("unsupported format %d (this version supports up to %d): the snapshot was %w",
			src.format,
			snapshotFormat,
			ErrNewer)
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

// section reads the section with the given tag, invoking the callback once per row until every block is consumed. If
// the callback is nil, the blocks are added to the digest without being decoded.
func (src *snapshotReader) section(tag uint8, row func(*reader)) error {
	found, err := src.ReadByte()
	if err != nil {
		return err
	}
	if found != tag {
		return fmt.Errorf("found section %d instead of section %d", found, tag)
	}
	for {
		n, err := binary.ReadUvarint(src)
		if err != nil || n == 0 {
			return err
		}
		block, err := src.take(n)
		if err != nil {
			return err
		}
		if row == nil {
			continue
		}
		r := newReader(block)
		for len(r.B) > 0 || r.Err != nil {
			row(&r)
			if r.Err != nil {
				return fmt.Errorf("section %d: %w", tag, r.Err)
			}
		}
	}
}

// end verifies the digest and checks that there is no trailing data.
func (src *snapshotReader) end() error {
	tag, err := src.ReadByte()
	if err != nil {
		return err
	}
	if tag != sectionEnd {
		return fmt.Errorf("expected end of snapshot, found section %d", tag)
	}
	want := src.sum.Sum(nil)
	got, err := src.take(sha256.Size)
	if err != nil {
		return err
	}
	if !bytes.Equal(got, want) {
		return errors.New("digest mismatch")
	}
	_, err = src.from.ReadByte()
	switch err {
	case io.EOF:
		return nil
	case nil:
		return errors.New("unexpected data after the end of the snapshot")
	default:
		return readError(err)
	}
}

// Inspect verifies a persisted snapshot and returns its header. The error is an *api.Error. It wraps ErrNewer if this
// build cannot read the format, the reader's error if reading failed, and ErrDamaged otherwise.
func Inspect(r io.Reader) (Header, error) {
	var h Header
	s := newState()
	src, err := openSnapshot(r)
	if err == nil {
		h.Format = src.format
		err = src.section(sectionState, s.restoreState)
	}
	for _, table := range schema {
		if err == nil && table.section > sectionState {
			err = src.section(table.section, nil)
		}
	}
	if err == nil {
		err = src.end()
	}
	h.Index = s.index
	h.ClusterID = s.clusterID
	h.Epoch = s.epoch
	h.FSMVersion = s.fsmVersion
	return h, snapshotError(err)
}

func snapshotError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, ErrNewer):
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
	for _, table := range schema {
		if table.section == 0 {
			continue
		}
		if err := src.section(table.section, func(r *reader) { table.restore(&l, r) }); err != nil {
			return nil, snapshotError(err)
		}
	}
	if err := src.end(); err != nil {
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
	if s.fsmVersion > LatestVersion {
		r.Fail("unsupported FSM version %d (this version of Cube supports up to %d): the snapshot was %w",
			s.fsmVersion, LatestVersion, ErrNewer)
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
