package scheduler

import "maps"

// lru caches the most recently used values. Once full, it holds between size and 2*size entries.
type lru[V any] struct {
	size       int
	front, old map[string]V
}

func newLRU[V any](size int) lru[V] { return lru[V]{size, map[string]V{}, nil} }

func (s *lru[V]) get(key string) (v V, ok bool) {
	v, ok = s.front[key]
	if ok {
		return v, true
	}
	v, ok = s.old[key]
	if ok {
		s.put(key, v)
	}
	return v, ok
}

func (s *lru[V]) put(key string, v V) {
	if len(s.front) >= s.size {
		s.front, s.old = map[string]V{}, s.front
	}
	s.front[key] = v
}

// each calls f for each value, in unspecified order.
func (s *lru[V]) each(f func(V)) {
	for _, v := range s.front {
		f(v)
	}
	for key, v := range s.old {
		if _, twice := s.front[key]; !twice {
			f(v)
		}
	}
}

// keep drops the values for which f returns false.
func (s *lru[V]) keep(f func(V) bool) {
	maps.DeleteFunc(s.front, func(_ string, v V) bool { return !f(v) })
	maps.DeleteFunc(s.old, func(_ string, v V) bool { return !f(v) })
}
