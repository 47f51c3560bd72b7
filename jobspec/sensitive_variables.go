package jobspec

import (
	"github.com/hashicorp/hcl/v2"
	"github.com/zclconf/go-cty/cty"

	"cube/api"
)

// sensitive is the cty mark applied to sensitive variables and any values derived from them.
type sensitive struct{}

// markSensitive marks v as sensitive. For lists and maps, only the elements are marked, since map keys are not secret.
func markSensitive(v cty.Value) cty.Value {
	if v.Type().IsPrimitiveType() || v.LengthInt() == 0 {
		return v.Mark(sensitive{})
	}
	if v.Type().IsListType() {
		elements := v.AsValueSlice()
		for i := range elements {
			elements[i] = elements[i].Mark(sensitive{})
		}
		return cty.ListVal(elements)
	}
	elements := v.AsValueMap()
	for k := range elements {
		elements[k] = elements[k].Mark(sensitive{})
	}
	return cty.MapVal(elements)
}

// checkSensitiveAllowed rejects a sensitive value in a field that the API doesn't redact.
func (p *parser) checkSensitiveAllowed(at hcl.Range, v cty.Value, opts evalOptions) bool {
	if opts&sensitiveValues == 0 && v.ContainsMarked() {
		p.addf(at, "sensitive variables are only allowed in env and templates")
		return false
	}
	return true
}

// checkDefaultAllowed rejects default values for sensitive variables.
func (p *parser) checkDefaultAllowed(v *variable, name string, at hcl.Range) bool {
	switch {
	case v.sensitive && v.envFile != "":
		p.addf(at, "default is not allowed, because a variable with env_file is sensitive: add sensitive = false if the value is no secret")
	case v.sensitive:
		p.addf(at, "default is not allowed in a sensitive variable, because the file is stored with the job: set the value with CUBE_VAR_%s", name)
	}
	return !v.sensitive
}

// errorDetail formats err as a message suffix. It returns "" for sensitive variables, to avoid leaking their values.
func errorDetail(err error, secret bool) string {
	if secret {
		return ""
	}
	return ", " + err.Error()
}

// source returns the source text and variables to store with each job. Sensitive variables are omitted.
func (p *parser) source() *api.Source {
	s := &api.Source{FileName: p.file, HCL: string(p.src)}
	for name, text := range p.inputs {
		if v := p.variables[name]; v != nil && !v.sensitive {
			if s.Variables == nil {
				s.Variables = map[string]string{}
			}
			s.Variables[name] = text
		}
	}
	return s
}
