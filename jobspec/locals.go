package jobspec

import (
	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"
)

// local is a value defined in a locals block. It is evaluated lazily.
type local struct {
	attr    *hclsyntax.Attribute
	state   localState
	value   cty.Value
	runtime bool // whether the value contains runtime names
}

type localState uint8

const (
	localNew localState = iota
	localBusy
	localDone
	localFailed
)

func (p *parser) local(l *local, rng hcl.Range) (value cty.Value, runtime, ok bool) {
	switch l.state {
	case localBusy:
		p.addf(rng, "local.%s refers to itself", l.attr.Name)
		return cty.NilVal, false, false
	case localNew:
		l.state = localBusy
		l.value, l.runtime, ok = p.evaluate(l.attr.Expr, runtimeNames|keepMarks)
		if ok {
			l.state = localDone
		} else {
			l.state = localFailed
		}
	}
	return l.value, l.runtime, l.state == localDone
}

// declareLocals records the names defined in a locals block.
func (p *parser) declareLocals(b *hclsyntax.Block) {
	for _, l := range b.Body.Blocks {
		p.addf(l.DefRange(), "a locals block can only contain name = value assignments")
	}
	for _, a := range attributes(b.Body) {
		if other := p.locals[a.Name]; other != nil {
			p.addf(a.NameRange, "local %q is already defined at %s", a.Name, p.position(other.attr.NameRange))
			continue
		}
		p.locals[a.Name] = &local{attr: a}
	}
	if len(p.locals) > maxNames {
		p.addf(b.DefRange(), "at most %d locals are allowed in a file", maxNames)
		p.exhausted = true
	}
}
