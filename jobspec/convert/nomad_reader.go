package convert

import (
	"cmp"
	"slices"
	"strings"

	"github.com/hashicorp/hcl/v2/hclsyntax"
)

// reader reads a single block in a Nomad job. It tracks which keys have been read so that unused keys can be reported.
type reader struct {
	*nomad
	body                   *hclsyntax.Body
	path                   string // source path, used in findings
	line                   int
	attributes, blockTypes []string // attributes and block types requested so far
}

func line(b *hclsyntax.Block) int { return b.TypeRange.Start.Line }

func (n *nomad) open(b *hclsyntax.Block, path string) *reader {
	return &reader{nomad: n, body: b.Body, path: path, line: line(b)}
}

// attr returns the named attribute, or nil if it is not set.
func (r *reader) attr(name string) *hclsyntax.Attribute {
	r.attributes = append(r.attributes, name)
	return r.body.Attributes[name]
}

// blocks returns all blocks of the given type.
func (r *reader) blocks(kind string) []*hclsyntax.Block {
	r.blockTypes = append(r.blockTypes, kind)
	var out []*hclsyntax.Block
	for _, b := range r.body.Blocks {
		if b.Type == kind {
			out = append(out, b)
		}
	}
	return out
}

// each invokes the callback for every block of the given type.
func (r *reader) each(kind string, read func(*reader)) {
	for _, b := range r.blocks(kind) {
		path := r.path + "." + kind
		if len(b.Labels) > 0 {
			path += "." + short(b.Labels[0])
		}
		inner := r.open(b, path)
		read(inner)
		inner.reportUnused()
	}
}

// skip silently ignores the given keys. It is used for keys that have no effect in Cube.
func (r *reader) skip(keys ...string) {
	r.attributes = append(r.attributes, keys...)
	r.blockTypes = append(r.blockTypes, keys...)
}

// reportUnused records a finding for each key that has not been read or skipped.
func (r *reader) reportUnused() {
	report := func(seen []string, key string, line int) {
		if !slices.Contains(seen, key) {
			r.drop(line, r.path+"."+short(key), "", unsupported()[key])
		}
	}
	for _, a := range sortedAttributes(r.body) {
		report(r.attributes, a.Name, a.NameRange.Start.Line)
	}
	for _, b := range r.body.Blocks {
		report(r.blockTypes, b.Type, line(b))
	}
}

// copy copies attributes into the given task file block. keys is a space-separated list in which "old=new" renames a
// key and "-key" ignores it.
func (r *reader) copy(to *node, keys string) {
	for key := range strings.FieldsSeq(keys) {
		if ignored, ok := strings.CutPrefix(key, "-"); ok {
			r.skip(ignored)
			continue
		}
		key, as, renamed := strings.Cut(key, "=")
		if !renamed {
			as = key
		}
		r.copyAs(key, to, as)
	}
}

// copyAs copies an attribute under a new name. It returns nil if the attribute is missing or unsupported.
func (r *reader) copyAs(key string, to *node, as string) *node {
	a := r.attr(key)
	if a == nil {
		return nil
	}
	value, ok := r.expression(a.Expr, r.path+"."+key)
	if !ok {
		return nil
	}
	return to.attr(as, value, a.NameRange.Start.Line).named(r.path + "." + key)
}

// constant returns the value of the named attribute as a string. ok is false if the attribute is unset or not constant.
func (r *reader) constant(key string) (value string, ok bool) {
	a := r.attr(key)
	if a == nil {
		return "", false
	}
	s, ok := plainText(a.Expr)
	if !ok {
		r.drop(a.NameRange.Start.Line, r.path+"."+key, "the value must be a constant", "")
	}
	return s, ok
}

// text returns the source text of the named attribute's value, for use in messages.
func (r *reader) text(key string) string {
	if a := r.attr(key); a != nil {
		return r.sourceText(a.Expr)
	}
	return ""
}

// sourceText returns the source text of an expression, without surrounding quotes.
func (n *nomad) sourceText(x hclsyntax.Expression) string {
	return strings.Trim(string(x.Range().SliceBytes(n.src)), `"`)
}

// pairs reads a map, written as an attribute or as a block.
func (r *reader) pairs(key string) (out []pair) {
	add := func(name string, x hclsyntax.Expression, line int) {
		if value, ok := r.expression(x, r.path+"."+key+"."+short(name)); ok {
			out = append(out, pair{name, value, line})
		}
	}
	for _, b := range r.blocks(key) {
		for _, a := range sortedAttributes(b.Body) {
			add(a.Name, a.Expr, a.NameRange.Start.Line)
		}
	}
	a := r.attr(key)
	if a == nil {
		return out
	}
	object, ok := a.Expr.(*hclsyntax.ObjectConsExpr)
	if !ok {
		r.drop(a.NameRange.Start.Line, r.path+"."+key, "must be a map literal", "")
		return out
	}
	for _, item := range object.Items {
		at := item.KeyExpr.Range().Start.Line
		if name, ok := keyText(item.KeyExpr); ok {
			add(name, item.ValueExpr, at)
		} else {
			r.drop(at, r.path+"."+key, "map keys must be constants", "")
		}
	}
	return out
}

// sortedAttributes returns the attributes in source order.
func sortedAttributes(body *hclsyntax.Body) []*hclsyntax.Attribute {
	list := make([]*hclsyntax.Attribute, 0, len(body.Attributes))
	for _, a := range body.Attributes {
		list = append(list, a)
	}
	slices.SortFunc(list, func(a, b *hclsyntax.Attribute) int {
		return cmp.Compare(a.SrcRange.Start.Byte, b.SrcRange.Start.Byte)
	})
	return list
}

// plainAttribute returns the value of the named attribute in b as a string, if it is constant.
func plainAttribute(b *hclsyntax.Block, name string) (string, bool) {
	if a := b.Body.Attributes[name]; a != nil {
		return plainText(a.Expr)
	}
	return "", false
}
