package jobspec

import (
	"errors"

	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/function"

	"cube/api"
)

// secretFunction implements secret("name"). It returns a placeholder, because the secret's value is only sent to the
// node.
func secretFunction() function.Function {
	return function.New(&function.Spec{
		Params: []function.Parameter{{Name: "name", Type: cty.DynamicPseudoType, AllowMarked: true}},
		Type:   function.StaticReturnType(cty.String),
		Impl: func(args []cty.Value, _ cty.Type) (cty.Value, error) {
			if args[0].HasMark(sensitive{}) {
				return cty.NilVal, errors.New("the name of a secret cannot be sensitive")
			}
			name, err := toString(args[0])
			if err != nil {
				return cty.NilVal, function.NewArgError(0, err)
			}
			return cty.StringVal(api.SecretPlaceholder(name)), api.CheckSecretReference(name)
		},
	})
}

// deferSecret treats a secret() call like a runtime name, with the same restrictions.
func (e *expression) deferSecret(call *hclsyntax.FunctionCallExpr) {
	e.runtime, e.secret = true, true
	if e.opaque > 0 {
		e.addf(call.Range(), "a secret is only known when an instance starts, so it cannot be compared or transformed")
	}
}

// checkSecretsAllowed rejects a call to secret() outside env and templates.
func (e *expression) checkSecretsAllowed(x hclsyntax.Expression, opts evalOptions) bool {
	if e.secret && opts&(sensitiveValues|keepMarks) == 0 {
		e.addf(x.Range(), "secrets are only allowed in env and templates")
	}
	return !e.failed
}

// readTemplates reads the secret and template blocks of a task, sidecar or hook. t provides the driver and the mounts.
func (p *parser) readTemplates(b *body, t *api.Task) (list []api.Template) {
	// add reads the keys that secret and template blocks share. pathKey is the name of the attribute that holds the
	// destination path.
	add := func(r *body, f api.Template, pathKey string) {
		r.textOr("mode", &f.Mode, `put it in quotes, as in "0400"`)
		r.textOr("owner", &f.Owner, `put it in quotes, as in "999"`)
		r.text("change_mode", &f.ChangeMode)
		r.text("change_signal", &f.ChangeSignal)
		r.finish()
		if r.hasErrors() {
			return
		}
		// The full list is checked later, when the task is validated. Comparing only the first few entries keeps
		// parsing fast for very large files.
		const compared = 64
		if fault, ok := errors.AsType[*api.FieldError](t.CheckTemplate(f, list[:min(len(list), compared)])); ok {
			if fault.Path[0] == "destination" {
				fault.Path[0] = pathKey
			}
			r.reportError(fault, 0)
		}
		list = append(list, f)
	}
	b.each("secret", 1, func(r *body) {
		name := r.block.Labels[0]
		if err := api.CheckSecretReference(name); err != nil {
			p.addf(r.block.DefRange(), "%s", err)
		}
		f := api.Template{Destination: api.SecretsDirectory + "/" + name, Data: api.SecretPlaceholder(name)}
		r.text("file", &f.Destination)
		add(r, f, "file")
	})
	b.each("template", 0, func(r *body) {
		var f api.Template
		r.text("destination", &f.Destination)
		if v, _, ok := r.typed("data", cty.String, runtimeNames|sensitiveValues); ok {
			f.Sensitive = v.IsMarked()
			v, _ = v.Unmark()
			f.Data = v.AsString()
		}
		if r.attr("data") == nil || r.attr("destination") == nil {
			p.addf(r.block.DefRange(), `template requires the "data" and "destination" attributes`)
		}
		add(r, f, "destination")
	})
	return list
}
