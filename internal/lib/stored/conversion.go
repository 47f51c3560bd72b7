package stored

import (
	"bytes"
	"encoding/json/jsontext"
	"reflect"
	"slices"
)

// conversion translates JSON between an older format and today's. All that the changes don't concern keeps its bytes
// and its order, because servers of different builds hash what they encode.
type conversion struct {
	format Format
	number int // of the older format
	toOld  bool

	in  *jsontext.Decoder
	out *jsontext.Encoder
}

// run translates the JSON of a value of type t.
func (c conversion) run(data []byte, t reflect.Type) ([]byte, error) {
	changed := slices.ContainsFunc(c.format[c.number-1:], func(s Step) bool { return len(s) > 0 })
	if !changed || t == nil {
		return data, nil
	}
	var result bytes.Buffer
	c.in = jsontext.NewDecoder(bytes.NewBuffer(data))
	c.out = jsontext.NewEncoder(&result, jsontext.PreserveRawStrings(true))
	if err := c.value(t); err != nil {
		return nil, err
	}
	// Keep whatever follows the value, so that the caller notices it.
	return append(bytes.TrimSuffix(result.Bytes(), []byte("\n")), data[c.in.InputOffset():]...), nil
}

func (c conversion) value(t reflect.Type) error {
	t = indirect(t)
	next, kind := c.in.PeekKind(), t.Kind()
	switch {
	case next == '{' && kind == reflect.Struct:
		fields := c.format.Fields(c.number, t)
		return c.each('}', func() error { return c.field(fields) })
	case next == '{' && kind == reflect.Map:
		return c.each('}', func() error {
			if err := c.copyValue(); err != nil { // the key
				return err
			}
			return c.value(t.Elem())
		})
	case next == '[' && (kind == reflect.Slice || kind == reflect.Array):
		return c.each(']', func() error { return c.value(t.Elem()) })
	}
	return c.copyValue()
}

// each copies the brackets of an object or array, and calls item for each thing between them.
func (c conversion) each(end jsontext.Kind, item func() error) error {
	if err := c.copyToken(); err != nil {
		return err
	}
	for c.in.PeekKind() != end {
		if err := item(); err != nil {
			return err
		}
	}
	return c.copyToken()
}

func (c conversion) field(fields []Field) error {
	token, err := c.in.ReadToken()
	if err != nil {
		return err
	}
	name := token.String()
	f := Field{Name: name, Stored: name, Type: reflect.TypeFor[any]()} // An unknown field is left to the decoder.
	if i := slices.IndexFunc(fields, func(f Field) bool { return c.source(f) == name }); i >= 0 {
		f = fields[i]
	}
	switch {
	case !c.toOld:
		name = f.Name
	case f.Stored != "":
		name = f.Stored
	case f.optional:
		return c.in.SkipValue()
	default:
		return &MissingFieldError{Field: f.Name, Since: f.since}
	}
	if err := c.out.WriteToken(jsontext.String(name)); err != nil {
		return err
	}
	return c.value(f.Type)
}

// source returns the name that a field has in the input.
func (c conversion) source(f Field) string {
	if c.toOld {
		return f.Name
	}
	return f.Stored
}

func (c conversion) copyToken() error {
	token, err := c.in.ReadToken()
	if err != nil {
		return err
	}
	return c.out.WriteToken(token)
}

func (c conversion) copyValue() error {
	value, err := c.in.ReadValue()
	if err != nil {
		return err
	}
	return c.out.WriteValue(value)
}
