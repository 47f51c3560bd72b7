package httpio

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"reflect"
	"strings"
	"unicode/utf8"

	"github.com/go-chi/chi/v5"

	"cube/api"
	"cube/internal/lib/share"
)

// MaxJSONBody is large enough to hold 1 MiB of source text after JSON escaping.
const MaxJSONBody = 2 << 20

// A list item takes two bytes in the text, but the decoder makes a whole struct of it, even if its type is wrong. So
// the size of a body says little about the memory that it needs. These numbers are measured.
const (
	maxListItems  = 20_000
	maxKeys       = 100_000
	memoryPerItem = 2 << 10
	memoryPerKey  = 128
	memoryPerByte = 8 // Each nested UnmarshalJSON method has its own copy of the text.
)

// ReadJSON decodes the request body into v. The body must be a single JSON value with no unknown or duplicate fields.
// ReadJSON charges the request for the memory, and may return CodeBusy.
func ReadJSON(w http.ResponseWriter, r *http.Request, v any) error {
	if r.ContentLength > MaxJSONBody {
		return api.Errorf(api.CodeTooLarge, "the request body is %d bytes; the limit is %d", r.ContentLength,
			MaxJSONBody)
	}
	b, err := io.ReadAll(http.MaxBytesReader(w, r.Body, MaxJSONBody))
	if err == nil {
		err = decodeJSON(r.Context(), b, v)
	}
	if err == nil {
		return nil
	}
	var tooLarge *http.MaxBytesError
	var wrongType *json.UnmarshalTypeError
	switch {
	case api.CodeOf(err) == api.CodeTooLarge, api.CodeOf(err) == api.CodeBusy:
		return err
	case errors.As(err, &tooLarge):
		return api.Errorf(api.CodeTooLarge, "the request body must not exceed %d bytes", MaxJSONBody)
	case errors.As(err, &wrongType):
		return api.Errorf(api.CodeInvalid, "invalid JSON in the request body: %s must be %s, got %s",
			cmp.Or(wrongType.Field, "the value"), typeName(wrongType.Type), wrongType.Value)
	case errors.Is(err, io.EOF):
		return api.Errorf(api.CodeInvalid, "the request body is empty: expected JSON")
	case errors.Is(err, io.ErrUnexpectedEOF):
		return api.Errorf(api.CodeInvalid, "invalid JSON in the request body: unexpected end of input")
	}
	return api.Errorf(api.CodeInvalid, "invalid JSON in the request body: %s", strings.TrimPrefix(err.Error(),
		"json: "))
}

// typeName describes the kind of JSON value that can be decoded into t.
func typeName(t reflect.Type) string {
	switch t.Kind() {
	case reflect.String:
		return "a string"
	case reflect.Bool:
		return "true or false"
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		return fmt.Sprintf("a %d-bit integer", t.Bits())
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return fmt.Sprintf("an unsigned %d-bit integer", t.Bits())
	case reflect.Float32, reflect.Float64:
		return "a number"
	case reflect.Slice, reflect.Array:
		return "a list"
	}
	return "an object"
}

func decodeJSON(ctx context.Context, b []byte, v any) error {
	if !utf8.Valid(b) {
		// Reject invalid UTF-8 here because the decoder would silently replace it.
		return errors.New("the text is not valid UTF-8")
	}
	if err := share.Charge(ctx, memoryPerByte*int64(len(b))); err != nil {
		return err
	}
	items, keys, err := countValues(b)
	if err != nil {
		return err
	}
	if err := share.Charge(ctx, items*memoryPerItem+keys*memoryPerKey); err != nil {
		return err
	}
	return api.DecodeJSON(b, v)
}

// countValues counts the items of all lists in b, and the keys of all objects. It returns an error if there are too
// many, or if an object has a duplicate key, which the decoder would silently accept.
func countValues(b []byte) (items, keys int64, _ error) {
	open := []map[string]bool{nil} // keys seen in each enclosing object; nil for lists, and for the text as a whole
	isValue := false               // true if the next token is a value rather than a key
	d := json.NewDecoder(bytes.NewReader(b))
	d.UseNumber() // Otherwise a number such as 1e999 would end the count early.
	for items <= maxListItems && keys <= maxKeys {
		token, err := d.Token()
		if err != nil {
			return items, keys, nil // The text has ended, or has a syntax error that the decoder reports.
		}
		inside := open[len(open)-1]
		switch {
		case token == json.Delim('}'), token == json.Delim(']'):
			open = open[:len(open)-1]
		case inside == nil:
			items++
		case !isValue:
			name, _ := token.(string)
			if inside[name] {
				return 0, 0, fmt.Errorf("duplicate key %.80q", name)
			}
			inside[name] = true
			keys++
			isValue = true
			continue
		}
		isValue = false
		switch token {
		case json.Delim('{'):
			open = append(open, map[string]bool{})
		case json.Delim('['):
			open = append(open, nil)
		}
	}
	return 0, 0, api.Errorf(api.CodeTooLarge,
		"the request body can have %d list items and %d keys in all: split the request", maxListItems, maxKeys)
}

// Param returns the unescaped value of the named path parameter, or "" if key is empty. A name such as default:web is
// returned in its canonical form.
func Param(r *http.Request, key string) string {
	v := chi.URLParam(r, key)
	if u, err := url.PathUnescape(v); err == nil {
		v = u
	}
	return api.CanonicalName(v)
}

// IsSet reports whether a boolean query parameter is enabled. For example, it returns true for ?stale and ?stale=true,
// and false for ?stale=false.
func IsSet(v url.Values, flag string) bool { return v.Has(flag) && v.Get(flag) != "false" }

// ResetRouteContext removes the state that an earlier router left in the request context. Otherwise, this router would
// not match from the beginning of the path.
func ResetRouteContext(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if chi.RouteContext(r.Context()) != nil {
			r = r.WithContext(context.WithValue(r.Context(), chi.RouteCtxKey, (*chi.Context)(nil)))
		}
		next.ServeHTTP(w, r)
	})
}
