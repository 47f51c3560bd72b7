package launch

import "slices"

// KeptChildren is the number of finished child jobs retained per parent.
const KeptChildren = 10

// Expired returns the parent's finished children that exceed the KeptChildren limit, oldest first. If the "known" flag
// is false, the parent no longer exists and all finished children are returned.
func (t *Table) Expired(parent string, known bool, finished func(name string) bool) (out []string) {
	left := KeptChildren
	if !known {
		left = 0
	}
	t.Each(parent, func(name string) bool {
		if finished(name) {
			if left--; left < 0 {
				out = append(out, name)
			}
		}
		return true
	})
	slices.Reverse(out)
	return out
}
