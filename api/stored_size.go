package api

import (
	"reflect"
	"unicode/utf8"
)

// MaxJobBytes limits the StoredSize of a job without its source. Variables and functions let a small file describe a
// huge job, so the limits on the file are not enough.
const MaxJobBytes = 1 << 20

// StoredSize estimates how many bytes v takes as JSON. It doesn't encode v, which may be huge. Empty fields are free,
// so the result stays the same when v is encoded and decoded, or when a later build adds a field.
func StoredSize(v any) int64 { return storedSize(reflect.ValueOf(v)) }

func storedSize(v reflect.Value) (n int64) {
	const overhead = 16 // a field's name and punctuation, or an element's header in memory
	switch v.Kind() {
	case reflect.Invalid:
	case reflect.Pointer, reflect.Interface:
		return storedSize(v.Elem())
	case reflect.String:
		return escapedSize(v.String())
	case reflect.Struct:
		for i := range v.NumField() {
			if field := v.Field(i); field.CanInterface() {
				if size := storedSize(field); size > 0 {
					n += overhead + size
				}
			}
		}
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			return int64(v.Len()) * 4 / 3 // base64
		}
		for i := range v.Len() {
			n += overhead + storedSize(v.Index(i))
		}
	case reflect.Map:
		for key, value := range v.Seq2() {
			n += 2*overhead + storedSize(key) + storedSize(value)
		}
	default:
		if !v.IsZero() {
			return 8
		}
	}
	return n
}

func escapedSize(s string) (n int64) {
	for _, r := range s {
		switch {
		case r == '"', r == '\\', r == '\n', r == '\r', r == '\t':
			n += int64(len(`\n`))
		case r < ' ', r == '<', r == '>', r == '&', r == '\u2028', r == '\u2029', r == utf8.RuneError:
			n += int64(len(`\u0000`))
		default:
			n += int64(utf8.RuneLen(r))
		}
	}
	return n
}

// SpecSize returns the StoredSize of the job without its source. This is what nodes receive, and what a run copies.
func (j *Job) SpecSize() int64 {
	spec := *j
	spec.Source = nil
	return StoredSize(&spec)
}

func (j *Job) validateSize() error {
	if size := j.SpecSize(); size > MaxJobBytes {
		return errorAt("", "the job's settings take %s, but the limit is %s. Move large values into the image or a volume, or split the job", FormatBytes(size), FormatBytes(MaxJobBytes))
	}
	return nil
}
