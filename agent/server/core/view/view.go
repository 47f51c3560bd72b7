// Package view turns rows of the state into API responses: it looks them up by name or ID prefix, hides what the caller
// may not see, and puts their reasons into words. It holds the views that several subsystems share.
package view

import (
	"cmp"
	"fmt"

	"cube/api"
)

// PageOf returns the page of a list selected by q.
func PageOf[T any](all []T, q api.Query) []T {
	all = all[min(q.Offset, len(all)):]
	return all[:min(cmp.Or(q.Limit, api.DefaultPageSize), len(all))]
}

// Resolve picks the object identified by an ID prefix from the list of matches. It returns an error if there is no
// match or the prefix is ambiguous.
func Resolve[T any](what, prefix string, found []T, text func(T) string) (T, error) {
	const shown = 5
	switch {
	case len(found) == 1:
		return found[0], nil
	case len(found) == 0:
		var none T
		return none, api.Errorf(api.CodeNotFound, "no %s matches the ID prefix %.40q", what, prefix)
	}
	names := ""
	for i, f := range found {
		if text(f) == prefix {
			return f, nil
		}
		switch {
		case i == shown:
			names += fmt.Sprintf(" and %d more", len(found)-shown)
		case i < shown && i > 0:
			names += ", " + text(f)
		case i == 0:
			names = text(f)
		}
	}
	return found[0], api.Errorf(api.CodeAmbiguous, "%.40q matches %d %ss: %s", prefix,
		len(found), what, names)
}
