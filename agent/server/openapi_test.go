package server_test

import (
	"encoding/json"
	"net/url"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pb33f/libopenapi/datamodel"
	"github.com/santhosh-tekuri/jsonschema/v6"

	"cube/agent/httpapi"
	"cube/api"
	"cube/internal/test/cubetest"
)

// openAPISchema compiles the OpenAPI Initiative's schema for version 3.1.
func openAPISchema(t *testing.T) *jsonschema.Schema {
	compiler := jsonschema.NewCompiler()
	if err := compiler.AddResource("oas.json", parseJSON(t, datamodel.OpenAPI31SchemaData)); err != nil {
		t.Fatal(err)
	}
	schema, err := compiler.Compile("oas.json")
	if err != nil {
		t.Fatal(err)
	}
	return schema
}

func parseJSON(t *testing.T, text string) any {
	t.Helper()
	v, err := jsonschema.UnmarshalJSON(strings.NewReader(text))
	if err != nil {
		t.Fatalf("%v: %.200s", err, text)
	}
	return v
}

// TestOpenAPI validates the document, and then checks a cluster's requests and responses against it.
func TestOpenAPI(t *testing.T) {
	standard := openAPISchema(t)
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		root := w.As("root")
		document := parseJSON(t, root.Expect(200, "", "GET /v1/openapi.json", "")).(map[string]any)
		if err := standard.Validate(document); err != nil {
			t.Fatal(err)
		}
		// The document allows new fields, but must not omit any of the current ones.
		for _, schema := range document["components"].(map[string]any)["schemas"].(map[string]any) {
			schema.(map[string]any)["additionalProperties"] = false
		}
		compiler := jsonschema.NewCompiler()
		if err := compiler.AddResource("cube.json", document); err != nil {
			t.Fatal(err)
		}
		validate := func(request, pointer, text string) {
			t.Helper()
			schema, err := compiler.Compile("cube.json#" + pointer + "/schema")
			if err == nil {
				err = schema.Validate(parseJSON(t, text))
			}
			if err != nil {
				t.Errorf("%s: %v\n%.300s", request, err, text)
			}
		}
		failure := compiler.MustCompile("cube.json#/components/schemas/Error")
		for _, text := range []string{`{"Code": "busy"}`, `{"Code": "bored", "Message": ""}`} {
			if failure.Validate(parseJSON(t, text)) == nil {
				t.Errorf("required fields or enums aren't checked: %s is valid", text)
			}
		}
		const asJSON = "/content/application~1json"
		root.Expect(200, "", "PUT /v1/secrets/shop:web", "password")
		routes := httpapi.Routes()
		slices.SortStableFunc(routes, func(a, b httpapi.Route) int { return openAPIOrder(a) - openAPIOrder(b) })
		succeeded := 0
		requests, bodies := make([]string, len(routes)), make([]any, len(routes))
		for i, r := range routes { // Look up the instance before the requests stop it.
			requests[i], bodies[i] = exampleFor(w, r)
		}
		for i, r := range routes {
			if openAPIOrder(r) < 0 {
				continue
			}
			request, body := requests[i], bodies[i]
			method, path, _ := strings.Cut(r.Pattern, " ")
			operation := "/paths/" + url.PathEscape(strings.ReplaceAll(path, "/", "~1")) + "/" + strings.ToLower(method)
			if _, isText := body.(string); !isText {
				encoded, _ := json.Marshal(body)
				validate(request, operation+"/requestBody"+asJSON, string(encoded))
			}
			status, text := root.Send(request, body)
			switch {
			case status != 200:
				validate(request, "/components/responses/Error"+asJSON, text)
				continue
			case r.Action == "cluster.events", r.Action == "job.logs":
				for line := range strings.Lines(text) {
					validate(request, operation+"/responses/200/content/application~1x-ndjson", line)
				}
			default:
				validate(request, operation+"/responses/200"+asJSON, text)
			}
			succeeded++
		}
		t.Logf("validated successful responses of %d of %d routes", succeeded, len(routes))
		if succeeded < 80 {
			t.Errorf("only %d routes succeeded", succeeded)
		}
	})
}

// describedOperation is the part of an OpenAPI operation that tells clients what they can send.
type describedOperation struct {
	Parameters  []struct{ Name string }
	RequestBody *struct{ Required bool }
}

func (op describedOperation) has(parameter string) bool {
	return slices.Contains(op.Parameters, struct{ Name string }{parameter})
}

// TestOpenAPIPromises checks that the routes support the optional features that the document lists for them.
func TestOpenAPIPromises(t *testing.T) {
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		root := w.As("root")
		root.Expect(200, "", "PUT /v1/secrets/shop:web", "password")
		var document struct {
			Paths map[string]map[string]describedOperation
		}
		if err := json.Unmarshal([]byte(root.Expect(200, "", "GET /v1/openapi.json", "")), &document); err != nil {
			t.Fatal(err)
		}
		blocking := 0
		var withoutBody []string
		for _, r := range httpapi.Routes() {
			method, path, _ := strings.Cut(r.Pattern, " ")
			op := document.Paths[path][strings.ToLower(method)]
			request, _ := exampleFor(w, r)
			if op.has("prefix") {
				if got := root.Expect(200, "", request+"?prefix=zzz", ""); strings.TrimSpace(got) != "[]" {
					t.Errorf("%s ignores the prefix: %.100s", request, got)
				}
			}
			if op.has("wait") {
				blocking++
				start := time.Now()
				status, text := root.Send(request+"?index=999999&wait=100ms", "")
				if time.Since(start) < 100*time.Millisecond {
					t.Errorf("%s doesn't block: %d %.100s", request, status, text)
				}
			}
			if op.RequestBody != nil && !op.RequestBody.Required {
				withoutBody = append(withoutBody, request)
			}
		}
		if blocking == 0 || len(withoutBody) == 0 {
			t.Errorf("the document has %d blocking queries and %d optional bodies", blocking, len(withoutBody))
		}
		w.Configure(api.Settings{Backups: []api.BackupStore{{To: t.TempDir()}}}) // A restore needs a store.
		// These come last, because they stop the example job.
		for _, request := range withoutBody {
			status, text := root.Send(request, "")
			if status == 400 && !strings.Contains(text, "cluster is in use") {
				t.Errorf("%s requires a body: %s", request, text)
			}
		}
	})
}

// openAPIOrder sends reads first, and destructive requests last. It is negative for routes that the test can't use.
func openAPIOrder(r httpapi.Route) int {
	switch {
	case slices.Contains([]string{"server.leave", "snapshot.save", "instance.logs"}, r.Action),
		r.Pattern == httpapi.RouteExecWebSocket.Pattern:
		return -1
	case strings.HasPrefix(r.Pattern, "GET"):
		return 0
	case slices.Contains([]string{"job.stop", "job.purge", "instance.stop", "node.drain", "node.remove"}, r.Action):
		return 2
	}
	return 1
}

// exampleFor is like requestFor, but has valid requests for more routes.
func exampleFor(w cubetest.Tenants, r httpapi.Route) (request string, body any) {
	request, body, _ = requestFor(w, r, "shop")
	switch r.Action {
	case "job.validate":
		body = api.Submission{Job: cubetest.TenantJob("shop:new", 1)}
	case "job.format", "job.variables":
		body = map[string]any{"Source": `variable "tag" {}`}
	case "job.read":
		if !slices.Contains([]string{"offers", "runs", "results"}, path.Base(r.Pattern)) {
			break
		}
		root := w.As("root")
		root.Expect(200, "", "POST /v1/jobs", cubetest.TaskWith("piece", "a", "type = \"batch\"\nparameterized {}"))
		root.Expect(200, "", "POST /v1/jobs/piece/dispatch", "{}")
		request = strings.Replace(request, "shop:web", "piece", 1)
	case "job.scale":
		body = map[string]any{"Count": 2}
	case "job.tag":
		body = map[string]any{"Version": "1", "Tag": "stable"}
	case "cluster.simulate":
		body = map[string]any{"Changes": []any{map[string]any{"NodeDown": "node-1"}}}
	case "node.eligibility":
		body = map[string]any{"Eligible": true}
	case "access.grant", "access.revoke":
		body = map[string]any{"Who": "alice", "Role": "viewer"}
	case "token.create", "access.invite":
		body = map[string]any{"Name": strings.ReplaceAll(r.Action, ".", "-"), "Role": "viewer"}
	case "access.why":
		request += "?who=alice&capability=read&namespace=shop"
	case "cluster.search":
		request += "?q=web"
	}
	return request, body
}
