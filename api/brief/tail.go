package brief

// Tail is an io.Writer that keeps the last Limit bytes.
type Tail struct {
	Limit   int
	kept    []byte
	written int64
}

// Write never fails.
func (t *Tail) Write(p []byte) (int, error) {
	t.written += int64(len(p))
	t.kept = append(t.kept, p...)
	t.kept = t.kept[max(0, len(t.kept)-t.Limit):]
	return len(p), nil
}

// String returns what is kept.
func (t *Tail) String() string { return string(t.kept) }

// Cut returns how many bytes were dropped.
func (t *Tail) Cut() int64 { return t.written - int64(len(t.kept)) }
