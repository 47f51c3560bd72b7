package apischema

import (
	"cmp"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"go/constant"
	"go/types"
	"maps"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Object is a JSON object in the OpenAPI document.
type Object = map[string]any

// Direction says who sends a value. Requests can leave out most fields, but can't have unknown ones. Responses can,
// because later releases add fields.
type Direction int

const (
	Response Direction = iota
	Request
)

// Generator collects the schemas of named types.
type Generator struct {
	// Schemas belongs at #/components/schemas.
	Schemas map[string]Object

	root     string
	sources  map[string]*source
	names    map[use]string
	problems []error
}

type use struct {
	reflect.Type
	Direction
}

// NewGenerator returns a generator for the types of the module in the directory root.
func NewGenerator(root string) *Generator {
	return &Generator{Schemas: map[string]Object{}, root: root, sources: map[string]*source{}, names: map[use]string{}}
}

// Err reports all missing descriptions and units so far.
func (g *Generator) Err() error { return errors.Join(g.problems...) }

func (g *Generator) source(pkgPath string) *source {
	dir, own := strings.CutPrefix(pkgPath, "cube/")
	if !own {
		return &source{}
	}
	if g.sources[dir] == nil {
		s, err := readSource(filepath.Join(g.root, dir))
		g.sources[dir] = s
		g.problems = append(g.problems, err)
	}
	return g.sources[dir]
}

// Describe returns the description of a type, a constant, or a field as "Type.Field".
func (g *Generator) Describe(pkgPath, name string) string {
	return sentence(g.source(pkgPath).describe(name))
}

func sentence(s string) string {
	if s == "" {
		return ""
	}
	// A comment can start with an example, such as web[0] or host:port.
	if first, _, _ := strings.Cut(s, " "); !strings.ContainsAny(strings.TrimSuffix(first, ":"), "[._:") {
		s = strings.ToUpper(s[:1]) + s[1:]
	}
	return strings.TrimSuffix(s, ".") + "."
}

// Schema returns the schema for a value of type t that isn't nil, as encoded by encoding/json. Ask for all responses
// before the first request: a struct that is in both gets a second schema, whose name ends in "Input".
func (g *Generator) Schema(t reflect.Type, d Direction) Object {
	kind := t.Kind()
	switch {
	case kind == reflect.Pointer:
		return g.Schema(t.Elem(), d)
	case t == reflect.TypeFor[time.Time]():
		return Object{"type": "string", "format": "date-time"}
	case t == reflect.TypeFor[json.RawMessage]():
		return Object{}
	case g.constants(t) != nil:
		return g.reference(use{t, Response}, func() Object { return g.enum(t, t.PkgPath(), g.constants(t)) })
	case t.Implements(reflect.TypeFor[encoding.TextMarshaler]()):
		return Object{"type": "string"}
	case kind == reflect.Slice && t.Elem() == reflect.TypeFor[byte]():
		return Object{"type": "string", "contentEncoding": "base64"}
	case kind == reflect.Slice, kind == reflect.Array:
		return Object{"type": "array", "items": g.Schema(t.Elem(), d)}
	case kind == reflect.Map:
		return g.mapOf(t, d)
	case kind == reflect.Struct && t.Name() == "":
		return g.object(t, d)
	case kind == reflect.Struct:
		return g.reference(use{t, d}, func() Object { return g.object(t, d) })
	}
	return scalar(reflect.Zero(t))
}

func scalar(v reflect.Value) Object {
	switch {
	case v.Kind() == reflect.String:
		return Object{"type": "string"}
	case v.Kind() == reflect.Bool:
		return Object{"type": "boolean"}
	case v.CanInt():
		return Object{"type": "integer", "format": "int64"}
	case v.CanUint():
		return Object{"type": "integer", "format": "int64", "minimum": 0}
	case v.CanFloat():
		return Object{"type": "number"}
	}
	return Object{} // An interface can hold any value.
}

func (g *Generator) mapOf(t reflect.Type, d Direction) Object {
	values := g.Schema(t.Elem(), d)
	if t.Elem().Kind() == reflect.Slice {
		values = orNull(values)
	}
	schema := Object{"type": "object", "additionalProperties": values}
	if g.constants(t.Key()) != nil {
		schema["propertyNames"] = g.Schema(t.Key(), d)
	}
	return schema
}

// reference adds a type to g.Schemas. Its name leaves out the package, so that moving a type doesn't affect clients.
func (g *Generator) reference(u use, build func() Object) Object {
	if g.names[u] == "" {
		name := strings.ToUpper(u.Name()[:1]) + u.Name()[1:]
		if g.names[use{u.Type, Response}] != "" {
			name += "Input"
		}
		if _, taken := g.Schemas[name]; taken {
			g.problems = append(g.problems, fmt.Errorf("rename %s: another schema is named %s", u.Type, name))
		}
		description := g.Describe(u.PkgPath(), u.Name())
		if description == "" {
			g.problems = append(g.problems, fmt.Errorf("%s needs a doc comment", u.Type))
		}
		g.names[u] = name // Reserve the name first, in case the type is recursive.
		g.Schemas[name] = Object{"description": description}
		maps.Copy(g.Schemas[name], build())
	}
	return Object{"$ref": "#/components/schemas/" + g.names[u]}
}

// constants returns the values of t if it is an enum. Reason codes are an open set, which grows with every feature.
func (g *Generator) constants(t reflect.Type) []*types.Const {
	isText := t.Kind() == reflect.String || t.Implements(reflect.TypeFor[encoding.TextMarshaler]())
	if !isText || t.PkgPath() == "cube/api/reason" {
		return nil
	}
	return g.source(t.PkgPath()).enums[t.Name()]
}

func (g *Generator) enum(t reflect.Type, pkgPath string, constants []*types.Const) Object {
	var values, descriptions []string
	for _, c := range constants {
		values = append(values, g.encode(t, c.Val()))
		descriptions = append(descriptions, g.Describe(pkgPath, c.Name()))
	}
	schema := Object{"type": "string", "enum": values}
	if slices.Max(descriptions) != "" {
		schema["x-enum-descriptions"] = descriptions
	}
	return schema
}

func (g *Generator) encode(t reflect.Type, value constant.Value) string {
	if value.Kind() == constant.String {
		return constant.StringVal(value)
	}
	n, _ := constant.Int64Val(value)
	name, err := reflect.ValueOf(n).Convert(t).Interface().(encoding.TextMarshaler).MarshalText()
	g.problems = append(g.problems, err)
	return string(name)
}

func (g *Generator) object(t reflect.Type, d Direction) Object {
	properties := Object{}
	var required []string
	fields := g.Fields(t)
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		f := fields[name]
		properties[name] = g.property(f, d)
		mustBeSent := d == Request && f.Required
		alwaysReturned := d == Response && !f.omitted && !f.conditional
		if mustBeSent || alwaysReturned {
			required = append(required, name)
		}
	}
	schema := Object{"type": "object", "properties": properties}
	if required != nil {
		schema["required"] = required
	}
	if d == Request {
		schema["additionalProperties"] = false
	}
	return schema
}

// Field is a field of a struct, or of a struct that it embeds.
type Field struct {
	reflect.StructField
	Description string
	Required    bool // in a request

	owner       reflect.Type
	comment     string
	omitted     bool // if it is zero
	conditional bool // an embedded pointer or a MarshalJSON method can leave it out
}

var (
	saysRequired = regexp.MustCompile(`^required($|[;:])|It is required\.`)
	saysNeverNil = regexp.MustCompile(`never (nil|empty)`)
	saysEmpty    = regexp.MustCompile(`""|\bempty\b`)
	saysNil      = regexp.MustCompile(`\bnil\b`)
)

// Fields returns the fields of a struct by their names in JSON.
func (g *Generator) Fields(t reflect.Type) map[string]Field {
	all := map[string]Field{}
	own := map[string]Field{}
	for f := range t.Fields() {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		inner := f.Type
		if inner.Kind() == reflect.Pointer {
			inner = inner.Elem()
		}
		switch {
		case f.Anonymous && name == "" && inner.Kind() == reflect.Struct:
			for name, promoted := range g.Fields(inner) {
				promoted.conditional = promoted.conditional || inner != f.Type
				all[name] = promoted
			}
		case f.IsExported() && name != "-":
			own[cmp.Or(name, f.Name)] = g.field(t, f)
		}
	}
	maps.Copy(all, own)
	return all
}

func (g *Generator) field(owner reflect.Type, f reflect.StructField) Field {
	tag := f.Tag.Get("json")
	omitted := strings.Contains(tag, ",omitzero") ||
		(strings.Contains(tag, ",omitempty") && f.Type.Kind() != reflect.Struct)
	comment := g.source(owner.PkgPath()).describe(owner.Name() + "." + f.Name)
	null := "null"
	if omitted {
		null = "absent"
	}
	return Field{StructField: f, Description: sentence(saysNil.ReplaceAllString(comment, null)),
		Required: saysRequired.MatchString(comment), owner: owner, comment: comment, omitted: omitted,
		conditional: owner.Implements(reflect.TypeFor[json.Marshaler]())}
}

// Enum returns the schema of a field that holds one or several values of an enum, and otherwise nil.
func (g *Generator) Enum(f Field) Object {
	if constants := g.source(f.owner.PkgPath()).enums[f.owner.Name()+"."+f.Name]; constants != nil {
		return g.enum(f.Type, f.owner.PkgPath(), constants)
	}
	if g.constants(f.Type) != nil {
		return g.Schema(f.Type, Response)
	}
	if f.Type.Kind() == reflect.Slice && g.constants(f.Type.Elem()) != nil {
		return g.Schema(f.Type, Response)
	}
	return nil
}

func (g *Generator) property(f Field, d Direction) Object {
	schema := g.values(f, d)
	unit, ok := unitOf(f.StructField, f.comment)
	if !ok {
		g.problems = append(g.problems, fmt.Errorf("%s.%s needs a unit in its comment", f.owner, f.Name))
	}
	description := f.Description
	isCollection := f.Type.Kind() == reflect.Slice || f.Type.Kind() == reflect.Map
	if description == "" && isCollection {
		description = g.Describe(f.Type.PkgPath(), f.Type.Name())
	}
	if unit != "" {
		schema["x-unit"] = unit
		if !strings.Contains(f.comment, unit) {
			description = strings.TrimSpace(description + " In " + unit + ".")
		}
	}
	if description != "" {
		schema["description"] = description
	}
	return schema
}

// values returns the schema of a field's type, extended by null or "" if the field can have that value.
func (g *Generator) values(f Field, d Direction) Object {
	canBeNil := !f.omitted && !saysNeverNil.MatchString(f.comment)
	canBeEmpty := !f.omitted && saysEmpty.MatchString(f.comment)
	if d == Request {
		canBeNil = !f.Required
		canBeEmpty = !f.Required
	}
	kind, enum := f.Type.Kind(), g.Enum(f)
	typeHasNil := kind == reflect.Pointer || kind == reflect.Slice || kind == reflect.Map
	switch {
	case canBeNil && typeHasNil:
		return orNull(g.Schema(f.Type, d))
	case enum == nil:
		return g.Schema(f.Type, d)
	case canBeEmpty && kind == reflect.String:
		return Object{"anyOf": []Object{enum, {"type": "string", "const": ""}}}
	default:
		return enum
	}
}

func orNull(schema Object) Object {
	if name, ok := schema["type"].(string); ok {
		schema["type"] = []string{name, "null"}
		return schema
	}
	return Object{"anyOf": []Object{schema, {"type": "null"}}}
}
