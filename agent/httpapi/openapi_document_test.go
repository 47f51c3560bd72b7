package httpapi

import (
	"cmp"
	"encoding/json"
	"maps"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"cube/api"
	"cube/api/rest"
	"cube/internal/tools/apischema"
)

type object = apischema.Object

// Messages has an example of each JSON message on an upgraded connection. OpenAPI has no place for them, so the
// document lists them under x-client-messages and x-server-messages.
type Messages struct{ Client, Server []any }

// CheckOpenAPIDocument compares openapi.json with the source, or rewrites it. The keys of messages are route patterns.
func CheckOpenAPIDocument(t *testing.T, messages map[string]Messages) {
	types := apischema.NewGenerator("../..")
	var want strings.Builder
	encoder := json.NewEncoder(&want)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", "\t")
	if err := encoder.Encode(describeAPI(t, types, messages)); err != nil {
		t.Fatal(err)
	}
	if err := types.Err(); err != nil {
		t.Errorf("the document is incomplete (see internal/tools/apischema/doc.go):\n%v", err)
	}
	if *rewrite {
		if err := os.WriteFile("openapi.json", []byte(want.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if want.String() != string(openAPIDocument) {
		t.Error("agent/httpapi/openapi.json is out of date. Run: make generate")
	}
}

func describeAPI(t *testing.T, types *apischema.Generator, messages map[string]Messages) object {
	failure := object{"description": "Error response. The HTTP status depends on the error code.",
		"content": content(types, mediaJSON, reflect.TypeFor[api.Error](), apischema.Response)}
	routes := Routes()
	operations := make([]object, len(routes))
	for i := range routes { // The generator needs all responses first.
		r := &routes[i]
		if typed, ok := r.handler.(typedHandler); ok {
			r.body = cmp.Or(r.body, typed.body)
			if r.signature == nil {
				r.signature = typed.signature
			}
		}
		operations[i] = object{"responses": r.responses(types), "parameters": r.parameters(t, types)}
		if list := messages[r.Pattern].Server; list != nil {
			operations[i]["x-server-messages"] = schemasOf(types, list, apischema.Response)
		}
	}
	paths := map[string]object{}
	for i, r := range routes {
		maps.Copy(operations[i], r.describeRequest(types))
		if list := messages[r.Pattern].Client; list != nil {
			operations[i]["x-client-messages"] = schemasOf(types, list, apischema.Request)
		}
		method, path, _ := strings.Cut(r.Pattern, " ")
		if paths[path] == nil {
			paths[path] = object{}
		}
		paths[path][strings.ToLower(method)] = operations[i]
	}
	return object{
		"openapi":  "3.1.0",
		"info":     object{"title": "Cube", "version": "1"},
		"paths":    paths,
		"security": []object{{"token": []string{}}},
		"components": object{"schemas": types.Schemas, "responses": object{"Error": failure},
			"parameters":      headerParameters(t, types),
			"securitySchemes": object{"token": object{"type": "http", "scheme": "bearer"}}},
	}
}

func schemasOf(types *apischema.Generator, values []any, d apischema.Direction) (list []object) {
	for _, v := range values {
		list = append(list, types.Schema(reflect.TypeOf(v), d))
	}
	return list
}

func (r Route) describeRequest(types *apischema.Generator) object {
	tag, _, _ := strings.Cut(r.Action, ".")
	id := regexp.MustCompile(`\W+`).ReplaceAllString(strings.Replace(r.Pattern, "/v1", "", 1), "_")
	out := object{"operationId": strings.ToLower(strings.Trim(id, "_")), "summary": r.summary, "tags": []string{tag},
		"description": r.requirement()}
	if r.Capability != "" {
		out["x-capability"] = r.Capability
	}
	switch r.body {
	case requiredBody, optionalBody:
		out["requestBody"] = object{"required": r.body == requiredBody,
			"content": content(types, mediaJSON, r.bodyType(), apischema.Request)}
	case rawBody:
		out["requestBody"] = object{"required": true, "content": content(types, mediaBinary, nil, apischema.Request)}
	}
	return out
}

func (r Route) requirement() string {
	if r.Public {
		return "Requires no credentials."
	}
	if r.Scope == ScopeCaller {
		return "Requires no capability."
	}
	return "Requires the capability `" + string(r.Capability) + "` " + map[Scope]string{
		ScopeCluster: "in all namespaces.", ScopeName: "in the namespace of `name`.",
		ScopeFiltered: "in at least one namespace. Only objects that you can access are included."}[r.Scope]
}

func (r Route) responses(types *apischema.Generator) object {
	out := object{"default": object{"$ref": "#/components/responses/Error"}}
	if r.upgrades {
		out["101"] = object{"description": "The connection has been upgraded."}
		return out
	}
	media := cmp.Or(r.media, mediaJSON)
	success := object{"description": "Success.", "content": content(types, media, r.responseType(), apischema.Response)}
	if r.takesQuery() {
		success["headers"] = object{rest.HeaderIndex: object{"schema": object{"type": "integer"},
			"description": "The index to pass to a blocking query."}}
	}
	out["200"] = success
	if r.Pattern == patternHealth {
		out["503"] = object{"description": "There is no known leader.", "content": success["content"]}
	}
	return out
}

// content describes a body. For a stream of JSON lines, t is the type of each line.
func content(types *apischema.Generator, media string, t reflect.Type, d apischema.Direction) object {
	if media == mediaText || media == mediaBinary {
		return object{media: object{}}
	}
	return object{media: object{"schema": types.Schema(t, d)}}
}

func (r Route) arguments() []reflect.Type {
	return slices.Collect(reflect.TypeOf(r.signature).Ins())
}

// takesQuery reports whether the route supports blocking queries.
func (r Route) takesQuery() bool {
	return slices.Contains(r.arguments(), reflect.TypeFor[api.Query]()) && r.body == noBody && !r.neverBlocks
}

// bodyType returns the type of the last argument that doesn't come from headers or query parameters.
func (r Route) bodyType() reflect.Type {
	arguments := slices.DeleteFunc(r.arguments(), func(t reflect.Type) bool {
		return t == reflect.TypeFor[api.WriteMeta]() || t == reflect.TypeFor[api.Query]()
	})
	return arguments[len(arguments)-1]
}

func (r Route) responseType() reflect.Type {
	if t := reflect.TypeOf(r.signature).Out(0); t != reflect.TypeFor[error]() {
		return t
	}
	return reflect.TypeFor[struct{}]()
}
