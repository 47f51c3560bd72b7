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
)

// MaxJSONBody is large enough to hold 1 MiB of source text after JSON escaping.
const MaxJSONBody = 2 << 20

// ReadJSON decodes the request body into v. The body must be a single JSON value with no unknown or duplicate fields.
func ReadJSON(w http.ResponseWriter, r *http.Request, v any) error {
	if r.ContentLength > MaxJSONBody {
		return api.Errorf(api.CodeTooLarge, "the request body is %d bytes; the limit is %d", r.ContentLength,
			MaxJSONBody)
	}
	b, err := io.ReadAll(http.MaxBytesReader(w, r.Body, MaxJSONBody))
	if err == nil {
		err = decodeJSON(b, v)
	}
	if err == nil {
		return nil
	}
	var tooLarge *http.MaxBytesError
	var wrongType *json.UnmarshalTypeError
	switch {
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

func decodeJSON(b []byte, v any) error {
	if !utf8.Valid(b) {
		// Reject invalid UTF-8 here because the decoder would silently replace it.
		return errors.New("the text is not valid UTF-8")
	}
	if err := api.DecodeJSON(b, v); err != nil {
		return err
	}
	return checkDuplicateKeys(b)
}

// checkDuplicateKeys returns an error if any object in b has a duplicate key, which the decoder would silently accept.
// b must be valid JSON.
func checkDuplicateKeys(b []byte) error {
	var open []map[string]bool // keys seen in each enclosing object; nil for arrays
	isValue := false           // true if the next token is a value rather than a key
	for d := json.NewDecoder(bytes.NewReader(b)); ; {
		token, err := d.Token()
		if err != nil {
			return nil // the input is valid, so this must be EOF
		}
		inside := len(open) - 1
		switch name, isText := token.(string); {
		case token == json.Delim('{'):
			open, isValue = append(open, map[string]bool{}), false
			continue
		case token == json.Delim('['):
			open, isValue = append(open, nil), false
			continue
		case token == json.Delim('}'), token == json.Delim(']'):
			open = open[:inside]
		case inside >= 0 && open[inside] != nil && isText && !isValue:
			if open[inside][name] {
				return fmt.Errorf("duplicate key %.80q", name)
			}
			open[inside][name], isValue = true, true
			continue
		}
		isValue = false
	}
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
