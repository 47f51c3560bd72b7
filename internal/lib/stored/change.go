package stored

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// Change is a difference in one field of a struct, wherever that struct occurs. Fields go by their names in JSON.
type Change struct {
	in       reflect.Type
	name     string
	was      string // "" if the field is new
	optional bool
}

// Added declares a new field of T. It must be left out of the JSON when it is empty, and then mean what older builds
// did. A value can't be written in an older format.
func Added[T any](name string) Change { return Change{in: reflect.TypeFor[T](), name: name} }

// AddedOptional is like Added, but older formats drop the value. Use it for what nodes report about themselves, because
// a node may be newer than its servers.
func AddedOptional[T any](name string) Change {
	return Change{in: reflect.TypeFor[T](), name: name, optional: true}
}

// Renamed declares that a field of T has a new name.
func Renamed[T any](was, name string) Change {
	return Change{in: reflect.TypeFor[T](), name: name, was: was}
}

// MissingFieldError means that a value needs a later format.
type MissingFieldError struct {
	Field string
	Since int // the first format that has the field
}

func (e *MissingFieldError) Error() string {
	return fmt.Sprintf("%s needs format %d", e.Field, e.Since)
}

// Field is a field of a struct in some format.
type Field struct {
	GoName string
	Name   string // today
	Stored string // in that format; "" if it lacks the field
	Type   reflect.Type

	since    int
	optional bool
}

// Fields returns the fields that the JSON of a struct has today, with their names in the given format.
func (f Format) Fields(number int, t reflect.Type) (fields []Field) {
	for field := range t.Fields() {
		tag, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		inner := indirect(field.Type)
		switch {
		case field.Anonymous && tag == "" && inner.Kind() == reflect.Struct:
			fields = append(fields, f.Fields(number, inner)...)
		case field.IsExported() && tag != "-":
			name := cmp.Or(tag, field.Name)
			today := Field{GoName: field.Name, Name: name, Stored: name, Type: inner}
			fields = append(fields, f.trace(number, t, today))
		}
	}
	return fields
}

// trace follows a field back from today to the given format.
func (f Format) trace(number int, in reflect.Type, field Field) Field {
	for later := f.Latest(); later > number && field.Stored != ""; later-- {
		step := f[later-2]
		i := slices.IndexFunc(step, func(c Change) bool { return c.in == in && c.name == field.Stored })
		if i >= 0 {
			field.Stored = step[i].was
			field.since = later
			field.optional = step[i].optional
		}
	}
	return field
}

func indirect(t reflect.Type) reflect.Type {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t
}
