package transcript

import "slices"

// Tail keeps only the last lines of the added records, or the last bytes of each stream.
type Tail struct {
	lines   int // maximum number of lines; negative for no limit
	size    int // maximum number of bytes per stream; negative for no limit
	records []Record
	first   int // records before this index have been dropped
	whole   int // number of complete lines in records[first:]
	bytes   map[Stream]int
}

// maxTail limits the memory that is used if a request asks for a very large number of lines.
const maxTail = 16 << 20

// LastLines returns a Tail that keeps the last n lines, up to 16 MiB per stream.
func LastLines(n int) *Tail { return &Tail{lines: n, size: maxTail, bytes: map[Stream]int{}} }

// LastBytes returns a Tail that keeps about the last n bytes of each stream, in whole records.
func LastBytes(n int) *Tail { return &Tail{lines: -1, size: n, bytes: map[Stream]int{}} }

// Add adds a copy of the record.
func (t *Tail) Add(r Record) {
	r.Text = slices.Clone(r.Text)
	t.records = append(t.records, r)
	t.bytes[r.Stream] += len(r.Text)
	if r.Whole() {
		t.whole++
	}
	if t.lines >= 0 {
		for t.first < len(t.records) && t.overLimit() {
			t.drop()
		}
	}
	if t.size >= 0 && t.bytes[r.Stream] > 2*t.size { // trim in batches, because trimming scans all records
		t.trim()
	}
	if t.first > 1024 && t.first > len(t.records)/2 {
		t.records, t.first = slices.Clone(t.records[t.first:]), 0
	}
}

// overLimit reports whether there are too many lines. An unfinished line counts as one.
func (t *Tail) overLimit() bool {
	n := t.whole
	if !t.records[len(t.records)-1].Whole() {
		n++
	}
	return n > t.lines
}

func (t *Tail) drop() {
	r := t.records[t.first]
	t.bytes[r.Stream] -= len(r.Text)
	if r.Whole() {
		t.whole--
	}
	t.records[t.first] = Record{}
	t.first++
}

// trim drops the oldest records of each stream that is over its limit.
func (t *Tail) trim() {
	kept := t.records[t.first:]
	t.records, t.first = slices.DeleteFunc(kept, func(r Record) bool {
		if t.bytes[r.Stream] <= t.size {
			return false
		}
		t.bytes[r.Stream] -= len(r.Text)
		if r.Whole() {
			t.whole--
		}
		return true
	}), 0
}

// Records returns the records that were kept, oldest first.
func (t *Tail) Records() []Record {
	if t.size >= 0 {
		t.trim()
	}
	return t.records[t.first:]
}
