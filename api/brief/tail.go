package brief

// Tail is an io.Writer that keeps the last Limit bytes.
type Tail struct {
	Limit int
	kept  []byte
}

// Write never fails.
func (t *Tail) Write(p []byte) (int, error) {
	t.kept = append(t.kept, p...)
	t.kept = t.kept[max(0, len(t.kept)-t.Limit):]
	return len(p), nil
}

// String returns what is kept.
func (t *Tail) String() string { return string(t.kept) }
