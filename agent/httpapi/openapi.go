package httpapi

import (
	"cmp"
	"net/http"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"

	"cube/api"
	"cube/api/rest"
	"cube/internal/lib/httpio"
)

const (
	mediaJSON   = "application/json"
	mediaLines  = "application/x-ndjson"
	mediaText   = "text/plain"
	mediaBinary = "application/octet-stream"
)

// openAPIRoutes serves the OpenAPI document. The document is rarely needed, so it is built on the first request.
func (h *handler) openAPIRoutes() []Route {
	document := sync.OnceValues(func() ([]byte, error) { return httpio.EncodeJSON(openAPIDocument()) })
	return []Route{{
		Pattern: "GET /v1/openapi.json", summary: "Get this document",
		Scope: ScopeCaller, Action: "cluster.openapi", forwarding: neverForward,
		signature: returns[object],
		handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			body, err := document()
			if err != nil {
				httpio.WriteError(w, err)
				return
			}
			w.Header().Set("Content-Type", mediaJSON)
			w.Write(body) // an error only means that the client has disconnected
		}),
	}}
}

func openAPIDocument() object {
	types, paths := schemas{}, map[string]object{}
	for _, r := range Routes() {
		if typed, ok := r.handler.(typedHandler); ok {
			r.body = cmp.Or(r.body, typed.body)
			if r.signature == nil {
				r.signature = typed.signature
			}
		}
		method, path, _ := strings.Cut(r.Pattern, " ")
		if paths[path] == nil {
			paths[path] = object{}
		}
		paths[path][strings.ToLower(method)] = r.describe(types)
	}
	failure := object{"description": "Error response. The HTTP status depends on the error code.",
		"content": content(types, mediaJSON, reflect.TypeFor[api.Error]())}
	return object{
		"openapi":  "3.1.0",
		"info":     object{"title": "Cube", "version": "1"},
		"paths":    paths,
		"security": []object{{"token": []string{}}},
		"components": object{"schemas": types, "responses": object{"Error": failure},
			"securitySchemes": object{"token": object{"type": "http", "scheme": "bearer"}}},
	}
}

func (r Route) describe(types schemas) object {
	tag, _, _ := strings.Cut(r.Action, ".")
	id := regexp.MustCompile(`\W+`).ReplaceAllString(strings.Replace(r.Pattern, "/v1", "", 1), "_")
	out := object{"operationId": strings.ToLower(strings.Trim(id, "_")), "summary": r.summary, "tags": []string{tag},
		"description": r.requirement(), "parameters": r.parameters(), "responses": r.responses(types)}
	if r.Capability != "" {
		out["x-capability"] = r.Capability
	}
	switch r.body {
	case requiredBody, optionalBody:
		out["requestBody"] = object{"required": r.body == requiredBody,
			"content": content(types, mediaJSON, r.bodyType())}
	case rawBody:
		out["requestBody"] = object{"required": true, "content": content(types, mediaBinary, nil)}
	}
	return out
}

func (r Route) requirement() string {
	if r.Scope == ScopeCaller {
		return "Requires no capability."
	}
	return "Requires the capability `" + string(r.Capability) + "` " + map[Scope]string{
		ScopeCluster: "in all namespaces.", ScopeName: "in the namespace of `name`.",
		ScopeFiltered: "in at least one namespace. Only objects that you can access are included."}[r.Scope]
}

func (r Route) responses(types schemas) object {
	out := object{"default": object{"$ref": "#/components/responses/Error"}}
	if r.upgrades {
		out["101"] = object{"description": "The connection has been upgraded."}
		return out
	}
	media := cmp.Or(r.media, mediaJSON)
	success := object{"description": "Success.", "content": content(types, media, r.responseType())}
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
func content(types schemas, media string, t reflect.Type) object {
	if media == mediaText || media == mediaBinary {
		return object{media: object{}}
	}
	return object{media: object{"schema": types.of(dereference(t))}}
}

func (r Route) parameters() []object {
	list := []object{}
	add := func(in, name string, schema object) {
		list = append(list, object{"in": in, "name": name, "required": in == "path", "schema": schema})
	}
	if name := r.parameter(); name != "" {
		add("path", name, object{"type": "string"})
	}
	query := r.query
	if r.takesQuery() {
		query += " index:integer wait stale:boolean"
		if r.responseType().Kind() == reflect.Slice && r.parameter() == "" {
			query += " prefix"
		}
	}
	for _, parameter := range strings.Fields(query) {
		name, kind, _ := strings.Cut(parameter, ":")
		schema := object{"type": cmp.Or(kind, "string")}
		if kind == "array" {
			schema["items"] = object{"type": "string"}
		}
		add("query", name, schema)
	}
	if slices.Contains(r.arguments(), reflect.TypeFor[api.WriteMeta]()) {
		add("header", rest.HeaderRequestID, object{"type": "string", "maxLength": maxRequestID})
		add("header", rest.HeaderAcceptLoss, object{"type": "string"})
		add("header", rest.HeaderMachineIsOff, object{"type": "string"})
	}
	if slices.Contains(r.arguments(), reflect.TypeFor[api.RestoreOptions]()) {
		add("header", rest.HeaderRecoveryKey, object{"type": "string"})
	}
	return list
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
