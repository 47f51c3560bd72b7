package httpapi

import (
	"cmp"
	"path"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/api/rest"
	"cube/internal/tools/apischema"
)

// A query parameter is described by the comment of the field that it fills, in a struct of the route's signature. These
// tables cover the other cases. Their keys start with the last fixed segment of the route's path.
var (
	queryStructs = map[string]reflect.Type{
		"events":         reflect.TypeFor[api.EventRequest](),
		"log-search":     reflect.TypeFor[api.LogSearch](),
		"logs":           reflect.TypeFor[api.LogRequest](),
		"password":       reflect.TypeFor[api.VolumeBackupSelector](),
		"volume-backups": reflect.TypeFor[api.VolumeBackupSelector](),
	}
	plainParameters = map[string]apischema.Field{
		"charts?last":           {Description: "How far to look back, from 1m to 24h. The default is 1h."},
		"logs?allocation":       {Description: "Selects one instance by its ID."},
		"logs?instance":         {Description: "Selects the instances with this number."},
		"logs?task":             {Description: "Selects the instances of this task."},
		"logs?until":            {Description: "Leaves out the lines after this time, in RFC 3339 format."},
		"map?job":               {Description: "The job whose instances JobInstances counts."},
		"metrics?node":          {Description: "Returns the metrics of this node instead of the agent's own."},
		"metrics?server":        {Description: "Returns the metrics of this server instead of the agent's own."},
		"search?q":              {Description: "Part of a name, or the beginning of an instance's name or of an ID."},
		"uploads?namespace":     {Description: "The image's namespace.", Required: true},
		"value?version":         {Description: "The version of the secret. The default is the current one."},
		"volume-backups?volume": {Description: "Selects the backups of this volume."},
	}
)

// fieldNames has the fields that aren't named like their query parameter, or like its plural.
var fieldNames = map[string]string{"instance": "Slot", "index": "After"}

// pathParameters describes a path parameter by the segment before it.
var pathParameters = map[string]string{
	"allocations":  "The instance's ID, or a unique prefix of it.",
	"backups":      "The backup's name.",
	"certificates": "The name of a custom certificate, or the host of an automatic one.",
	"deployments":  "The deployment's ID, or a unique prefix of it.",
	"evaluations":  "The evaluation's ID, or a unique prefix of it.",
	"invitations":  "The invitation's ID.",
	"jobs":         "The job's name, such as web, or shop:web in a namespace.",
	"namespaces":   "The namespace's name.",
	"nodes":        "The node's name, its ID, or a unique prefix of the ID.",
	"peers":        "The server's name or ID.",
	"secrets":      "The secret's name, such as password, or shop:password in a namespace.",
	"tokens":       "A token's ID, or the name of its holder.",
	"uploads":      "The blob's digest.",
	"volume-moves": "The move's ID.",
	"volumes":      "The volume's name.",
}

func parameter(t *testing.T, in, name, description string, required bool, schema object) object {
	if description == "" {
		t.Errorf("the %s parameter %q needs a description: comment its field, or list it in this file", in, name)
	}
	return object{"in": in, "name": name, "description": description, "required": required, "schema": schema}
}

func headerParameters(t *testing.T, types *apischema.Generator) object {
	headers := object{}
	add := func(name, constant string, schema object) {
		description := types.Describe(reflect.TypeFor[rest.Client]().PkgPath(), constant)
		headers[name] = parameter(t, "header", name, description, false, schema)
	}
	add(rest.HeaderRequestID, "HeaderRequestID", object{"type": "string", "maxLength": maxRequestID})
	add(rest.HeaderAcceptLoss, "HeaderAcceptLoss", object{"type": "string"})
	add(rest.HeaderMachineIsOff, "HeaderMachineIsOff", object{"type": "string"})
	add(rest.HeaderRecoveryKey, "HeaderRecoveryKey", object{"type": "string"})
	return headers
}

func (r Route) parameters(t *testing.T, types *apischema.Generator) []object {
	list := []object{}
	if before, _, ok := strings.Cut(r.Pattern, "/{"); ok {
		description := pathParameters[path.Base(before)]
		list = append(list, parameter(t, "path", r.parameter(), description, true, object{"type": "string"}))
	}
	query := r.query
	if r.takesQuery() {
		query += " index:integer wait stale:boolean"
		if r.responseType().Kind() == reflect.Slice && r.parameter() == "" {
			query += " prefix"
		}
	}
	for declaration := range strings.FieldsSeq(query) {
		list = append(list, r.queryParameter(t, types, declaration))
	}
	var headers []string
	if slices.Contains(r.arguments(), reflect.TypeFor[api.WriteMeta]()) {
		headers = append(headers, rest.HeaderRequestID, rest.HeaderAcceptLoss, rest.HeaderMachineIsOff)
	}
	if slices.Contains(r.arguments(), reflect.TypeFor[api.RestoreOptions]()) {
		headers = append(headers, rest.HeaderRecoveryKey)
	}
	for _, name := range headers {
		list = append(list, object{"$ref": "#/components/parameters/" + name})
	}
	return list
}

func (r Route) queryParameter(t *testing.T, types *apischema.Generator, declaration string) object {
	name, kind, _ := strings.Cut(declaration, ":")
	f := r.queryField(types, name)
	schema := object{"type": cmp.Or(kind, "string")}
	switch {
	case f.Type != nil && types.Enum(f) != nil:
		schema = types.Enum(f)
	case f.Type == reflect.TypeFor[time.Time]():
		schema["format"] = "date-time"
	case f.Type == reflect.TypeFor[time.Duration]():
		f.Description += " It needs a unit, as in 30s."
	case kind == "array":
		schema["items"] = object{"type": "string"}
	}
	return parameter(t, "query", name, strings.ReplaceAll(f.Description, " null", " absent"), f.Required, schema)
}

func (r Route) queryField(types *apischema.Generator, name string) apischema.Field {
	segment := path.Base(strings.TrimSuffix(r.Pattern, "{"+r.parameter()+"}"))
	capitalized := strings.ToUpper(name[:1]) + name[1:]
	for _, t := range append(r.arguments(), queryStructs[segment]) {
		if t == nil || t.Kind() != reflect.Struct {
			continue
		}
		fields := types.Fields(t)
		for _, candidate := range []string{capitalized, capitalized + "s", fieldNames[name]} {
			if f, ok := fields[candidate]; ok {
				return f
			}
		}
	}
	return plainParameters[segment+"?"+name]
}
