package fsm

import (
	"fmt"
	"slices"
	"strings"

	"cube/api"
)

// newID returns the next ID. After 2^32 IDs, a new epoch begins.
func (s *state) newID() api.ID {
	if s.counter == ^uint32(0) {
		s.epoch++
		s.counter = 0
	}
	s.counter++
	return api.MakeID(s.epoch, s.counter)
}

// find returns the IDs whose string form starts with prefix. The table is not sorted by string form, so find either
// scans all rows or enumerates all possible matches, whichever is cheaper.
func (t *tables) find(prefix string, rows int, exists func(api.ID) bool, all func(func(api.ID))) []api.ID {
	var out []api.ID
	if id, ok := t.text.Parse(prefix); ok {
		if t.text.Format(id) == prefix && exists(id) {
			out = append(out, id)
		}
		return out
	}
	const counterDigits = 8 // The first 8 digits of an ID encode the counter, and the other 8 encode the epoch.
	possible := uint64(t.epoch) + 1
	for range counterDigits - len(prefix) {
		possible *= 16
	}
	if possible <= uint64(rows) {
		return t.findPossible(prefix, exists)
	}
	all(func(id api.ID) {
		if strings.HasPrefix(t.text.Format(id), prefix) {
			out = append(out, id)
		}
	})
	return out
}

// findPossible looks up every counter value that matches prefix, in the current epoch and all earlier ones.
func (t *tables) findPossible(prefix string, exists func(api.ID) bool) []api.ID {
	var out []api.ID
	// open is the number of counter digits that the prefix leaves out. Each hex digit has 4 bits.
	open := max(0, 8-len(prefix))
	for epoch := range t.epoch + 1 {
		for n := range uint64(1) << (4 * open) {
			text := fmt.Sprintf("%0*x%08x", open, n, epoch)
			if open == 0 {
				text = fmt.Sprintf("%08x", epoch)
			}
			text = prefix[:8-open] + text
			id, ok := t.text.Parse(text)
			if !ok || !strings.HasPrefix(text, prefix) {
				continue
			}
			if exists(id) {
				out = append(out, id)
			}
		}
	}
	slices.Sort(out)
	return out
}
