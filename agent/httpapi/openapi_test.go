package httpapi

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"cube/api"
)

func parseJSON(t *testing.T, text string) any {
	t.Helper()
	v, err := jsonschema.UnmarshalJSON(strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func compileSchema(t *testing.T, name string) *jsonschema.Schema {
	compiler := jsonschema.NewCompiler()
	if err := compiler.AddResource("cube.json", parseJSON(t, string(openAPIDocument))); err != nil {
		t.Fatal(err)
	}
	return compiler.MustCompile("cube.json#/components/schemas/" + name)
}

// withoutEachKey calls f once for every key in v, at any depth, while that key is missing.
func withoutEachKey(v any, path string, f func(path string)) {
	switch v := v.(type) {
	case []any:
		for _, element := range v {
			withoutEachKey(element, path, f)
		}
	case object:
		for key, value := range maps.Clone(v) {
			delete(v, key)
			f(path + key)
			v[key] = value
			withoutEachKey(value, path+key+".", f)
		}
	}
}

// TestOpenAPIRequiredJobFields checks that the document and the servers agree on what a job can leave out.
func TestOpenAPIRequiredJobFields(t *testing.T) {
	schema := compileSchema(t, "JobInput")
	validate := func(v any) error {
		encoded, _ := json.Marshal(v)
		var job api.Job
		if err := api.DecodeJSON(encoded, &job); err != nil {
			return err
		}
		job.Canonicalize()
		return job.Validate()
	}
	// Whether these are required depends on other fields.
	conditional := strings.Fields(`Type Parameterized Tasks.Image Tasks.Ports Tasks.Volumes.Destination
		Tasks.Affinities.Value`)
	for _, text := range []string{
		`{"Name": "web", "Tasks": [{"Name": "web", "Image": "nginx"}]}`,
		`{"Name": "a", "Type": "batch", "Periodic": {"Crons": ["0 2 * * *"]}, "Tasks": [{"Name": "a", "Image": "a"}]}`,
		`{"Name": "a", "Type": "batch", "Parameterized": {},
			"Tasks": [{"Name": "a", "Image": "a", "DispatchPayload": {"File": "input"}}]}`,
		`{"Name": "web", "Tasks": [{"Name": "db", "Image": "postgres"}, {"Name": "web", "Image": "nginx",
			"Resources": {}, "Restart": {}, "Update": {}, "Migrate": {}, "Disconnect": {}, "EphemeralDisks": [{}],
			"Ports": [{"Label": "http", "To": 80}], "Checks": [{"Name": "up", "Type": "http"}],
			"Routes": [{"Host": "example.com"}], "Exposes": [{"Listen": 8000}], "DependsOn": [{"Task": "db"}],
			"Devices": [{"Type": "gpu"}], "Volumes": [{"Name": "data", "Destination": "/data", "Backup": {}}],
			"Affinities": [{"Attribute": "meta.rack", "Value": "a"}], "Spreads": [{"Attribute": "meta.rack"}],
			"Artifacts": [{"Name": "app", "Source": "./app"}], "Templates": [{"Destination": "/etc/a", "Data": "a"}],
			"Parts": [{"Name": "proxy", "Kind": "sidecar"}]}]}`,
	} {
		job := parseJSON(t, text)
		if document, server := schema.Validate(job), validate(job); document != nil || server != nil {
			t.Fatalf("%s\ndocument: %v\nserver: %v", text, document, server)
		}
		withoutEachKey(job, "", func(path string) {
			required := validate(job) != nil && !slices.Contains(conditional, path)
			if err := schema.Validate(job); required != (err != nil) {
				t.Errorf("without %s:\ndocument: %v\nserver: %v", path, err, validate(job))
			}
		})
	}
}
