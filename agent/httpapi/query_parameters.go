package httpapi

import (
	"cmp"
	"net/url"
	"slices"
	"strconv"

	"cube/api"
	"cube/api/brief"
	"cube/internal/lib/httpio"
)

func parseQuery(v url.Values) (api.Query, error) {
	q := api.Query{Prefix: v.Get("prefix"), Stale: httpio.IsSet(v, "stale")}
	if s := v.Get("index"); s != "" {
		n, err := strconv.ParseUint(s, 10, 64)
		if err != nil {
			return q, api.Errorf(api.CodeInvalid, "index must be a number, got %.40q", s)
		}
		q.Index = n
	}
	if s := v.Get("wait"); s != "" {
		d, err := brief.ParseDuration(s)
		if err != nil || d < 0 {
			return q, api.Errorf(api.CodeInvalid, "wait must be a duration such as 30s, got %.40q", s)
		}
		q.Wait = min(d, api.MaxWait)
	}
	var err error
	q.Offset, err = parseCount(v, "offset")
	if err != nil {
		return q, err
	}
	q.Limit, err = parseCount(v, "limit")
	if q.Limit > api.MaxPageSize {
		return q, api.Errorf(api.CodeInvalid, "limit must be at most %d, got %d", api.MaxPageSize, q.Limit)
	}
	return q, err
}

// parseCount parses a query parameter that is a whole number. It returns 0 if the parameter is not set.
func parseCount(v url.Values, name string) (int, error) {
	n, err := strconv.ParseUint(cmp.Or(v.Get(name), "0"), 10, 31)
	if err != nil {
		return 0, api.Errorf(api.CodeInvalid, "%s must be a non-negative integer, got %.40q", name, v.Get(name))
	}
	return int(n), nil
}

// checkChoice returns an error if a query parameter is set to a value that is not allowed.
func checkChoice[T ~string](v url.Values, name string, allowed ...T) error {
	if s := v.Get(name); s != "" && !slices.Contains(allowed, T(s)) {
		return api.Errorf(api.CodeInvalid, "%s must be one of %v, got %.40q", name, allowed, s)
	}
	return nil
}
