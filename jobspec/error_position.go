package jobspec

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"

	"cube/api"
)

// Locate finds the field that an error refers to in the job's task file. It returns nil if the job has no task file or
// the file does not contain the field.
func Locate(j *api.Job, field *api.FieldError) *api.ErrorDetail {
	path := field.Path
	if j.Source == nil || len(path) == 0 {
		return nil
	}
	p := newParser([]byte(j.Source.HCL), j.Source.FileName, j.Source.Variables)
	p.namespace = j.Namespace()
	root := p.parse()
	if root == nil {
		return nil
	}
	p.readVariables(root) // Routes are identified by their hosts, which can come from variables.
	for _, block := range root.Blocks {
		if len(block.Labels) != 1 || api.ResolveName(j.Namespace(), block.Labels[0]) != j.Name {
			continue
		}
		inner := path
		if block.Type == "task" {
			inner = path[1:]
		}
		if rng, _ := p.open(block, "").locate(inner); rng != block.DefRange() {
			return new(p.detail(rng, field.Err.Error()))
		}
	}
	return nil
}

// locate returns the source range of the value at path, and the unresolved part of the path. If the value is not in the
// file, it returns the range of the closest enclosing block.
func (b *body) locate(path []string) (rng hcl.Range, left []string) {
	here := b.block
	for i, step := range path {
		if a := here.Body.Attributes[step]; a != nil {
			return a.Expr.Range(), path[i:]
		}
		inner := slices.IndexFunc(here.Body.Blocks, func(c *hclsyntax.Block) bool {
			if step == c.Type {
				return true
			}
			return len(c.Labels) == 1 && strings.HasPrefix(step, c.Type) && step == b.p.pathStep(c)
		})
		if inner < 0 {
			return here.DefRange(), path[i:]
		}
		here = here.Body.Blocks[inner]
	}
	return here.DefRange(), nil
}

// pathStep returns the name of a labeled block in an api.FieldError path.
func (p *parser) pathStep(block *hclsyntax.Block) string {
	if block.Type == "route" {
		route := api.NewRoute(readRoutePattern(p.open(block, block.Type)))
		return route.Block()
	}
	return fmt.Sprintf("%s %q", block.Type, block.Labels[0])
}

// reportError records a validation error from package api at the position of the invalid value. The outer argument is
// the number of leading field path elements that identify this block. They are skipped when locating the value.
func (b *body) reportError(err error, outer int) {
	code := api.CodeInvalid
	if api.CodeOf(err) == api.CodeNotSupported {
		code = api.CodeNotSupported
	}
	var fault *api.FieldError
	if !errors.As(err, &fault) || len(fault.Path) <= outer {
		b.p.add(b.block.DefRange(), code, err.Error())
		return
	}
	rng, left := b.locate(fault.Path[outer:])
	text := fault.Err.Error() // Omit the field path, since the message already includes the source position.
	if len(left) > 1 {
		text = (&api.FieldError{Path: left, Err: fault.Err}).Error()
	}
	b.p.add(rng, code, text)
}
