package httpapi

import (
	"cmp"
	"encoding"
	"path"
	"reflect"
	"strings"
	"time"
)

// object is a JSON object in the OpenAPI document.
type object = map[string]any

// schemas holds the JSON Schemas of named structs. Requests and responses share them, so no field is marked as
// required. Unknown fields are allowed, because later releases can add fields.
type schemas map[string]object

// of returns the schema for t, as encoded by encoding/json.
func (s schemas) of(t reflect.Type) object {
	switch kind := t.Kind(); {
	case kind == reflect.Pointer:
		return object{"anyOf": []object{s.of(t.Elem()), {"type": "null"}}}
	case t == reflect.TypeFor[time.Time]():
		return object{"type": "string", "format": "date-time"}
	case t == reflect.TypeFor[time.Duration]():
		return object{"type": "integer", "format": "int64", "description": "A duration in nanoseconds."}
	case t.Implements(reflect.TypeFor[encoding.TextMarshaler]()):
		return object{"type": "string"}
	case kind == reflect.Slice && t.Elem() == reflect.TypeFor[byte]():
		return object{"type": []string{"string", "null"}, "contentEncoding": "base64"}
	case kind == reflect.Slice, kind == reflect.Array:
		return object{"type": []string{"array", "null"}, "items": s.of(t.Elem())}
	case kind == reflect.Map:
		return object{"type": []string{"object", "null"}, "additionalProperties": s.of(t.Elem())}
	case kind == reflect.Struct:
		return s.reference(t)
	}
	return scalarSchema(reflect.Zero(t))
}

func scalarSchema(v reflect.Value) object {
	switch {
	case v.Kind() == reflect.String:
		return object{"type": "string"}
	case v.Kind() == reflect.Bool:
		return object{"type": "boolean"}
	case v.CanInt():
		return object{"type": "integer", "format": "int64"}
	case v.CanUint():
		return object{"type": "integer", "format": "int64", "minimum": 0}
	case v.CanFloat():
		return object{"type": "number"}
	}
	return object{} // An interface can hold any value.
}

// reference adds a struct to s and returns a reference to it. Anonymous and generic structs are returned inline.
func (s schemas) reference(t reflect.Type) object {
	name := t.Name()
	if name == "" || strings.Contains(name, "[") {
		return s.fields(t)
	}
	if pkg := path.Base(t.PkgPath()); pkg != "api" {
		name = pkg + "." + name
	}
	if _, known := s[name]; !known {
		s[name] = nil // Reserve the name first, in case the type is recursive.
		s[name] = s.fields(t)
	}
	return object{"$ref": "#/components/schemas/" + name}
}

func (s schemas) fields(t reflect.Type) object {
	properties := object{}
	for _, f := range reflect.VisibleFields(t) {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		flattened := f.Anonymous && dereference(f.Type).Kind() == reflect.Struct
		if f.IsExported() && name != "-" && !flattened {
			properties[cmp.Or(name, f.Name)] = s.of(f.Type)
		}
	}
	return object{"type": "object", "properties": properties}
}

func dereference(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		return t.Elem()
	}
	return t
}
