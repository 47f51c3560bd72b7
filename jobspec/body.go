package jobspec

import (
	"cmp"
	"maps"
	"math/big"
	"slices"
	"time"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"

	"cube/api"
	"cube/api/brief"
)

// body decodes the attributes and nested blocks of an HCL block. It records every key that is looked up, so that the
// finish method can reject all other keys as unknown. This avoids maintaining a separate schema.
type body struct {
	p            *parser
	block        *hclsyntax.Block
	title        string            // block name used in error messages
	errorsAtOpen int               // number of errors in the file when this block was opened
	attrs        []string          // attribute names looked up so far
	blocks       []string          // block types looked up so far
	hints        map[string]string // hints for commonly misplaced keys

	// hidden receives the sensitive values of the keys that are read with hideSensitive, each under hiddenPrefix and
	// its key.
	hidden       *api.SensitiveValues
	hiddenPrefix string

	finished bool
}

func (p *parser) open(block *hclsyntax.Block, what string) *body {
	return &body{p: p, block: block, title: what, errorsAtOpen: p.errorCount, hints: map[string]string{}}
}

// hasErrors reports whether any errors have been recorded since the block was opened.
func (b *body) hasErrors() bool { return b.p.errorCount > b.errorsAtOpen }

// attributes lists a body's attributes in source order.
func attributes(b *hclsyntax.Body) []*hclsyntax.Attribute {
	return slices.SortedFunc(maps.Values(b.Attributes), func(a, b *hclsyntax.Attribute) int {
		return cmp.Compare(a.SrcRange.Start.Byte, b.SrcRange.Start.Byte)
	})
}

// label returns the block's label. It records an error unless there is exactly one.
func (p *parser) label(b *hclsyntax.Block) (string, bool) {
	if len(b.Labels) != 1 {
		p.addf(b.DefRange(), "%s requires exactly one name: use %s \"name\" { ... }", b.Type, b.Type)
		return "", false
	}
	return b.Labels[0], true
}

// attr returns the named attribute, or nil if it is not set.
func (b *body) attr(name string) *hclsyntax.Attribute {
	if !slices.Contains(b.attrs, name) {
		b.attrs = append(b.attrs, name)
	}
	return b.block.Body.Attributes[name]
}

// value evaluates the named attribute. ok is false if the attribute is missing or invalid.
func (b *body) value(name string, opts evalOptions) (v cty.Value, rng hcl.Range, ok bool) {
	a := b.attr(name)
	if a == nil {
		return cty.NilVal, rng, false
	}
	rng = a.Expr.Range()
	v, ok = b.evaluate(name, a.Expr, opts)
	if ok && v.IsNull() {
		b.p.addf(rng, "%s must not be null; remove it to use the default", api.QuoteKey(name))
		ok = false
	}
	return v, rng, ok
}

// typed evaluates the named attribute and checks its type. No type conversion is performed.
func (b *body) typed(name string, kind cty.Type, opts evalOptions) (v cty.Value, rng hcl.Range, ok bool) {
	v, rng, ok = b.value(name, opts)
	if ok && v.Type() != kind {
		b.p.addf(rng, "%s must be %s, not %s", api.QuoteKey(name), typeName(kind), typeName(v.Type()))
		ok = false
	}
	return v, rng, ok
}

func (b *body) text(name string, to *string) bool { return b.textWith(name, to, 0) }

func (b *body) textWith(name string, to *string, opts evalOptions) bool {
	v, _, ok := b.typed(name, cty.String, opts)
	if ok {
		*to = v.AsString()
	}
	return ok
}

func (b *body) boolean(name string, to *bool) {
	if v, _, ok := b.typed(name, cty.Bool, 0); ok {
		*to = v.True()
	}
}

// integer reads an integer in the range [minValue, maxValue].
func (b *body) integer(name string, to *int, minValue, maxValue int) bool {
	v, rng, ok := b.typed(name, cty.Number, 0)
	if !ok {
		return false
	}
	n, exact := v.AsBigFloat().Int64()
	if exact != big.Exact {
		b.p.addf(rng, "%s must be a whole number, got %s", api.QuoteKey(name), v.AsBigFloat().Text('f', -1))
		return false
	}
	if n < int64(minValue) || n > int64(maxValue) {
		b.p.addf(rng, "%s must be between %d and %d, got %d", api.QuoteKey(name), minValue, maxValue, n)
		return false
	}
	*to = int(n)
	return true
}

func (b *body) duration(name string, to *time.Duration) {
	v, rng, ok := b.value(name, 0)
	if !ok {
		return
	}
	if v.Type() != cty.String {
		b.p.addf(rng, `%s must be a quoted duration, such as "10s" or "1m30s"`, name)
		return
	}
	d, err := brief.ParseDuration(v.AsString())
	if err != nil {
		b.p.addf(rng, `invalid %s %.40q: use a duration such as "10s" or "1m30s"`, name, v.AsString())
		return
	}
	*to = d
}

// positiveDuration reads a duration and rejects 0, which package api would treat as unset. ifUnset describes the
// default behavior and is used in the error message.
func (b *body) positiveDuration(name string, to *time.Duration, ifUnset string) {
	before := b.p.errorCount
	b.duration(name, to)
	a := b.attr(name)
	if a == nil || b.p.errorCount != before {
		return
	}
	if *to == 0 {
		b.p.addf(a.Expr.Range(), "%s must be positive, got 0s; remove it to %s", name, ifUnset)
	}
}

// stringList reads a list of strings. Numbers and booleans are accepted and converted to strings.
func (b *body) stringList(name string, to *[]string, opts evalOptions) {
	v, rng, ok := b.value(name, opts|wantString)
	if !ok {
		return
	}
	if t := v.Type(); !t.IsTupleType() && !t.IsListType() {
		b.p.addf(rng, `%s must be a list such as ["a", "b"], got %s`, api.QuoteKey(name), typeName(t))
		return
	}
	var list []string
	for it := v.ElementIterator(); it.Next(); {
		_, element := it.Element()
		s, err := toString(element)
		if err != nil {
			b.p.addf(rng, "%s[%d] %s", name, len(list), err)
			return
		}
		list = append(list, s)
	}
	*to = list
}

// stringMap reads a string map written as either an attribute or a block. It returns a sorted list of the keys whose
// values are sensitive.
func (b *body) stringMap(name string, to *map[string]string, opts evalOptions) (secret []string) {
	out := map[string]string{}
	opts |= wantString
	set := func(key string, v cty.Value, rng hcl.Range) {
		v, marks := v.Unmark()
		if len(marks) > 0 {
			secret = append(secret, key)
		}
		s, err := toString(v)
		if err != nil {
			b.p.addf(rng, "%s: %.80s %s", name, key, err)
			return
		}
		out[key] = s
	}
	b.singleBlock(name, func(inner *body) {
		for _, a := range attributes(inner.block.Body) {
			if v, ok := b.evaluate(name+"."+a.Name, a.Expr, opts); ok {
				set(a.Name, v, a.Expr.Range())
			}
		}
		for _, c := range inner.block.Body.Blocks {
			b.p.addf(c.TypeRange, "%s can only contain NAME = value assignments, not blocks", name)
		}
		inner.allowAnyKey()
	})
	if v, rng, ok := b.value(name, opts); ok {
		t := v.Type()
		switch {
		case len(out) > 0:
			b.p.addf(b.attr(name).NameRange, "%s is defined both as a block and as an attribute; remove one of them",
				name)
		case v.IsMarked():
			b.p.addf(rng, "keys in %s cannot be sensitive; only values can", name)
		case !t.IsObjectType() && !t.IsMapType():
			b.p.addf(rng, `%s must be a map such as { NAME = "value" }, got %s`, name, typeName(t))
		default:
			for it := v.ElementIterator(); it.Next(); {
				k, element := it.Element()
				set(k.AsString(), element, rng)
			}
		}
	}
	if len(out) > 0 {
		*to = out
	}
	slices.Sort(secret)
	return secret
}

// each invokes the callback for every nested block of the given type. It checks the number of labels and rejects
// duplicate blocks.
func (b *body) each(kind string, labels int, read func(*body)) {
	b.blocks = append(b.blocks, kind)
	if b.p.collector != nil {
		b.p.collector.visit(b, kind, labels, read)
		return
	}
	seen := map[string]hcl.Range{}
	for _, block := range b.block.Body.Blocks {
		if block.Type != kind {
			continue
		}
		switch {
		case len(block.Labels) != labels && labels == 0:
			b.p.addf(block.LabelRanges[0], "%s does not take a name: use %s { ... }", kind, kind)
			continue
		case len(block.Labels) != labels:
			b.p.label(block)
			continue
		}
		if labels == 1 && kind != "expose" { // A port number can be exposed once for TCP and once for UDP.
			rng := block.LabelRanges[0]
			if other, ok := seen[block.Labels[0]]; ok {
				b.p.addf(rng, "%s %q is already defined at %s", kind, block.Labels[0], b.p.position(other))
				continue
			}
			seen[block.Labels[0]] = rng
		}
		inner := b.p.open(block, kind)
		read(inner)
		inner.finish()
	}
}

// singleBlock reads a block that can be defined only once.
func (b *body) singleBlock(kind string, read func(*body)) {
	var first *hclsyntax.Block
	b.each(kind, 0, func(inner *body) {
		if first != nil {
			b.p.addf(inner.block.DefRange(), "%s is already defined at %s", kind, b.p.position(first.DefRange()))
			inner.allowAnyKey()
			return
		}
		first = inner.block
		read(inner)
	})
}

// allowAnyKey disables the check for unknown keys. It is used for free-form blocks, and for blocks that are skipped
// because of an earlier error.
func (b *body) allowAnyKey() {
	for name := range b.block.Body.Attributes {
		b.attrs = append(b.attrs, name)
	}
	for _, block := range b.block.Body.Blocks {
		b.blocks = append(b.blocks, block.Type)
	}
}

// finish reports unknown keys. Call it before validating the block as a whole, so that a typo is reported as such and
// not as a missing key.
func (b *body) finish() {
	if b.finished {
		return
	}
	b.finished = true
	known := slices.Concat(b.attrs, b.blocks)
	if b.p.collector != nil {
		b.p.collector.record(b.block, known)
		return
	}
	for _, a := range attributes(b.block.Body) {
		if slices.Contains(b.attrs, a.Name) {
			continue
		}
		if slices.Contains(b.blocks, a.Name) {
			b.p.addf(a.NameRange, "%s is a block: write %s without =", a.Name,
				cmp.Or(blockExample(a.Name), a.Name+" { ... }"))
		} else {
			b.reportUnknownKey(a.Name, a.NameRange, known)
		}
	}
	for _, block := range b.block.Body.Blocks {
		if slices.Contains(b.blocks, block.Type) {
			continue
		}
		if slices.Contains(b.attrs, block.Type) {
			b.p.addf(block.TypeRange, "%s is an attribute, not a block: use %s = ...", block.Type, block.Type)
		} else {
			b.reportUnknownKey(block.Type, block.TypeRange, known)
		}
	}
}
