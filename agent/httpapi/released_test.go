package httpapi

import (
	"encoding/json"
	"fmt"
	"path"
	"strings"
	"testing"

	"cube/internal/test/released"
)

// TestReleasedAPI checks that each route, parameter, JSON field and value of an enumeration still exists, with its
// type. Callers don't see the names of the schemas, so these may change.
func TestReleasedAPI(t *testing.T) {
	c := apiComparison{old: apiShape{}, current: currentShape(t), seen: map[[2]string]bool{},
		broken: map[string]error{}}
	for _, line := range released.Lines(t, "api.txt") {
		owner, rest, _ := strings.Cut(line, "\t")
		member, kind, _ := strings.Cut(rest, "\t")
		c.old.add(owner, member, kind)
	}
	c.compare("route", "route")
	released.Report(t, "api.txt", c.broken)
}

// apiShape has the type of each member of each owner. A type that ends with "@NAME" refers to another owner. The
// members of the owner "route" lead to all others.
type apiShape map[string]map[string]string

func (s apiShape) add(owner, member, kind string) {
	if s[owner] == nil {
		s[owner] = map[string]string{}
	}
	s[owner][member] = kind
}

type apiComparison struct {
	old, current apiShape
	seen         map[[2]string]bool
	broken       map[string]error
}

func (c apiComparison) compare(oldOwner, currentOwner string) {
	pair := [2]string{oldOwner, currentOwner}
	if c.seen[pair] {
		return
	}
	c.seen[pair] = true
	for member, was := range c.old[oldOwner] {
		is, exists := c.current[currentOwner][member]
		oldKind, oldInner, _ := strings.Cut(was, "@")
		currentKind, currentInner, _ := strings.Cut(is, "@")
		item := oldOwner + " " + member
		switch {
		case !exists:
			c.broken[item] = released.ErrGone
		case oldKind != currentKind:
			c.broken[item] = fmt.Errorf("its type was %s, and is %s", was, is)
		default:
			c.compare(oldInner, currentInner)
		}
	}
}

// apiNode is a schema, a parameter, a request body or a response in the OpenAPI document.
type apiNode struct {
	Ref                  string `json:"$ref"`
	Type                 any    // a name, or a list of a name and "null"
	Format               string
	Unit                 string `json:"x-unit"`
	Enum                 []any
	AnyOf                []apiNode
	Items                *apiNode
	AdditionalProperties json.RawMessage
	Properties           map[string]apiNode

	In, Name string
	Schema   *apiNode
	Content  map[string]apiNode
}

// shapeReader turns the OpenAPI document into an apiShape.
type shapeReader struct {
	Components map[string]map[string]apiNode
	Paths      map[string]map[string]struct {
		Parameters  []apiNode
		RequestBody apiNode
		Responses   map[string]apiNode
	}
	shape apiShape
}

func currentShape(t *testing.T) apiShape {
	r := shapeReader{shape: apiShape{}}
	if err := json.Unmarshal(openAPIDocument, &r); err != nil {
		t.Fatal(err)
	}
	for pattern, methods := range r.Paths {
		for method, operation := range methods {
			route := strings.ToUpper(method) + " " + pattern
			r.shape.add("route", route, "@"+route)
			for _, p := range operation.Parameters {
				p = r.resolve(p)
				r.addMember(route, p.In+" "+p.Name, p.Schema)
			}
			for media, content := range operation.RequestBody.Content {
				r.addMember(route, "request "+media, content.Schema)
			}
			for status, response := range operation.Responses {
				for media, content := range r.resolve(response).Content {
					r.addMember(route, status+" "+media, content.Schema)
				}
			}
		}
	}
	return r.shape
}

func (r shapeReader) resolve(n apiNode) apiNode {
	if n.Ref == "" {
		return n
	}
	return r.Components[path.Base(path.Dir(n.Ref))][path.Base(n.Ref)]
}

func (r shapeReader) addMember(owner, member string, schema *apiNode) {
	r.shape.add(owner, member, "") // The type may refer back to the owner.
	r.shape.add(owner, member, r.typeOf(schema, owner+"."+member))
}

// typeOf describes a schema. If that has members, it adds them under the schema's own name, or else under this one.
func (r shapeReader) typeOf(n *apiNode, name string) string {
	if n == nil {
		return "any"
	}
	if n.Ref != "" {
		return r.typeOf(new(r.resolve(*n)), path.Base(n.Ref))
	}
	if len(n.AnyOf) > 0 { // The other choice is null or empty.
		return r.typeOf(&n.AnyOf[0], name)
	}
	kind := n.Type
	if list, ok := kind.([]any); ok {
		kind = list[0]
	}
	var values apiNode
	switch {
	case kind == nil:
		return "any"
	case n.Items != nil:
		return "[]" + r.typeOf(n.Items, name)
	case len(n.Properties) > 0 || len(n.Enum) > 0:
		if r.shape[name] == nil {
			r.addMembers(name, n)
		}
		return fmt.Sprint(kind, "@", name)
	case json.Unmarshal(n.AdditionalProperties, &values) == nil:
		return "map of " + r.typeOf(&values, name)
	}
	return strings.Join(strings.Fields(fmt.Sprint(kind, " ", n.Format, " ", n.Unit)), " ")
}

func (r shapeReader) addMembers(owner string, n *apiNode) {
	for _, value := range n.Enum {
		r.shape.add(owner, fmt.Sprint("=", value), "")
	}
	for field, schema := range n.Properties {
		r.addMember(owner, field, &schema)
	}
}
