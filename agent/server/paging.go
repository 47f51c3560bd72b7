package server

import (
	"cmp"

	"cube/api"
)

// pageOf returns the part of a list that q selects.
func pageOf[T any](all []T, q api.Query) []T {
	all = all[min(q.Offset, len(all)):]
	return all[:min(cmp.Or(q.Limit, api.DefaultPageSize), len(all))]
}
