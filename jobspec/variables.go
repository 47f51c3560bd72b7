package jobspec

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math/big"
	"slices"
	"strconv"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"

	"cube/api"
)

// maxNames is the maximum number of variables in a file. The same limit applies separately to locals.
const maxNames = 1000

// variable is a declared variable. Its value is filled in by setVariables.
type variable struct {
	rng          hcl.Range
	typ          cty.Type  // declared type; cty.NilType if there is none
	defaultValue cty.Value // default value; cty.NilVal if there is none
	defaultText  string    // the default value as written
	description  string
	envFile      string // path of the env file that sets the variable
	sensitive    bool
	value        cty.Value
	missing      bool // true if the value is missing or invalid and the error has been reported
}

// declareVariable reads a variable block.
func (p *parser) declareVariable(block *hclsyntax.Block) {
	b := p.open(block, "variable")
	name, ok := p.label(block)
	if !ok {
		return
	}
	rng := block.LabelRanges[0]
	if other := p.variables[name]; other != nil {
		p.addf(rng, "variable %q is already defined at %s", name, p.position(other.rng))
		return
	}
	if !hclsyntax.ValidIdentifier(name) {
		p.addf(rng, "invalid variable name %q: use letters, digits, _ and -, and start with a letter", name)
		return
	}
	v := &variable{rng: rng, typ: cty.NilType, defaultValue: cty.NilVal}
	if len(p.variables) < maxNames {
		p.variables[name] = v
	} else if !p.exhausted {
		p.exhausted = true
		p.addf(rng, "at most %d variables are allowed in a file", maxNames)
	}
	if a := b.attr("type"); a != nil {
		v.typ = p.declaredType(a.Expr)
	}
	b.text("description", &v.description)
	hasEnvFile := b.text("env_file", &v.envFile)
	v.sensitive = hasEnvFile // This is only the default.
	b.boolean("sensitive", &v.sensitive)
	if a := b.attr("default"); a != nil {
		v.defaultText = string(a.Expr.Range().SliceBytes(p.src))
		p.declareDefault(v, name, a)
	}
	b.finish()
	// If the declaration is invalid, suppress the follow-on error about its missing value.
	v.missing = v.missing || b.hasErrors()
}

func (p *parser) declareDefault(v *variable, name string, a *hclsyntax.Attribute) {
	defaultValue, ok := p.value(a.Expr, keepMarks)
	switch {
	case !ok:
		v.missing = true
		return
	case defaultValue.IsNull():
		p.addf(a.Expr.Range(), "default must not be null; remove it to make the variable required")
	case isEmptyText(defaultValue) || p.checkDefaultAllowed(v, name, a.NameRange):
		if v.typ == cty.NilType {
			v.typ, ok = inferType(defaultValue)
			if !ok {
				p.addf(a.Expr.Range(), "default must be a string, number or bool, or a list or map of those types")
				break
			}
		}
		converted, err := convertTo(defaultValue, v.typ)
		if err != nil {
			p.addf(a.Expr.Range(), "default must be %s to match the declared type, %s", typeName(v.typ), err)
			break
		}
		v.defaultValue = converted
		return
	}
	v.missing = true
}

// setVariables assigns each variable its value. Supplying a value for an undeclared variable is an error.
func (p *parser) setVariables() {
	for _, name := range slices.Sorted(maps.Keys(p.inputs)) {
		if p.variables[name] == nil && !p.full() && !p.exhausted {
			p.addf(hcl.Range{Start: hcl.InitialPos},
				"a value was given for variable %.80q, which the file does not declare%s", name,
				p.suggestName(name, maps.Keys(p.variables)))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(p.variables)) {
		v := p.variables[name]
		if v.typ == cty.NilType {
			v.typ = cty.String
		}
		text, given := p.inputs[name]
		switch {
		case given:
			value, err := p.parseInput(text, v.typ)
			if err != nil {
				p.addf(v.rng, "the value of variable %q must be %s%s", name, typeName(v.typ),
					errorDetail(err, v.sensitive))
				v.missing = true
				continue
			}
			v.value, v.missing = value, false
		case v.defaultValue != cty.NilVal:
			v.value = v.defaultValue
		case !v.missing && v.envFile != "":
			v.missing = true
			p.addf(v.rng, "variable %q has no value; set it in %.200q", name, v.envFile)
		case !v.missing:
			v.missing = true
			p.addf(v.rng,
				"variable %q has no value; set it with -var %s=..., in a -var-file, or with CUBE_VAR_%s in the environment", name, name, name)
		}
		if v.sensitive && !v.missing && !v.isLeftEmpty() {
			v.value = markSensitive(v.value)
		}
	}
}

// lookup returns the value of a variable or local, and whether it contains runtime names.
func (p *parser) lookup(root, name string, rng hcl.Range) (value cty.Value, runtime, ok bool) {
	if !p.declared {
		p.addf(rng, "default must not refer to other values, such as %s.%s", root, name)
		return cty.NilVal, false, false
	}
	if root == "var" {
		v := p.variables[name]
		if v == nil {
			p.addf(rng, "variable %q is not declared%s", name,
				cmp.Or(p.suggestName(name, maps.Keys(p.variables)),
					fmt.Sprintf("; add variable %q {}", name)))
			return cty.NilVal, false, false
		}
		return v.value, false, !v.missing
	}
	l := p.locals[name]
	if l == nil {
		p.addf(rng, "local %q is not defined%s", name, p.suggestName(name, maps.Keys(p.locals)))
		return cty.NilVal, false, false
	}
	return p.local(l, rng)
}

// suggestName is didYouMean for the names that a file declares. There can be a thousand, so only the first errors get
// a suggestion.
func (p *parser) suggestName(name string, declared iter.Seq[string]) string {
	const maxSuggestions = 30
	if len(p.list) >= maxSuggestions {
		return ""
	}
	return didYouMean(name, slices.Collect(declared))
}

// parseInput parses a user-provided variable value as the given type.
func (p *parser) parseInput(text string, kind cty.Type) (cty.Value, error) {
	if len(text) > api.MaxSourceBytes || firstInvalidByte([]byte(text)) >= 0 {
		return cty.NilVal, fmt.Errorf("got invalid text")
	}
	p.work += len(text)
	switch kind {
	case cty.String:
		return cty.StringVal(text), nil
	case cty.Bool:
		b, err := strconv.ParseBool(text)
		if err != nil || text != strconv.FormatBool(b) {
			return cty.NilVal, fmt.Errorf("got %.40q", text)
		}
		return cty.BoolVal(b), nil
	case cty.Number:
		n, err := numberFromText(text)
		if err != nil {
			return cty.NilVal, err
		}
		return withSourceText(n, text), nil
	}
	if err := p.spend(estimateTokens([]byte(text)) * costPerInputToken); err != nil {
		return cty.NilVal, fmt.Errorf("but %w", errTooMuchWork)
	}
	v, ok := p.literal(text)
	if !ok {
		return cty.NilVal, fmt.Errorf(`written in HCL syntax, such as ["a", "b"] or {a = "b"}`)
	}
	return convertTo(v, kind)
}

// literal parses text as a constant expression. References are not allowed.
func (p *parser) literal(text string) (cty.Value, bool) {
	const name = "value"
	inner := newParser([]byte(name+" = (\n"+text+"\n)"), name, nil)
	inner.usage = p.usage
	defer func() { p.usage = inner.usage }()
	body := inner.parse()
	if body == nil || body.Attributes[name] == nil {
		return cty.NilVal, false
	}
	if len(body.Attributes) != 1 || len(body.Blocks) > 0 { // The text is more than an expression.
		return cty.NilVal, false
	}
	return inner.value(body.Attributes[name].Expr, runtimeNames|keepMarks)
}

func numberFromText(text string) (cty.Value, error) {
	count := 0
	for i, c := range text {
		leadingMinus := c == '-' && i == 0
		if c >= '0' && c <= '9' {
			count++
		} else if c != '.' && !leadingMinus {
			return cty.NilVal, fmt.Errorf("got %.40q", text)
		}
	}
	if count > maxDigits {
		return cty.NilVal, fmt.Errorf("the number has %d digits; the limit is %d", count, maxDigits)
	}
	f, _, err := big.ParseFloat(text, 10, 512, big.ToNearestEven)
	if err != nil {
		return cty.NilVal, fmt.Errorf("got %.40q", text)
	}
	return cty.NumberVal(f), nil
}

// ParseVariables parses a variables file consisting of name = value lines. It returns the values as strings suitable
// for passing to Parse. Any part of the file may be a password, so an error only has a position.
func ParseVariables(src []byte, fileName string) (map[string]string, error) {
	p := newParser(src, fileName, nil)
	out := map[string]string{}
	failure := func(rng hcl.Range, message string) error {
		return api.ErrorIn(api.CodeInvalid, p.detail(rng, message), errors.New(message))
	}
	const invalid = `the line is invalid: write name = "value", with \\ for a backslash, \" for a quote and $${ for ${`
	body := p.parse()
	if body == nil {
		return nil, failure(p.sorted()[0].rng, invalid)
	}
	if len(body.Blocks) > 0 {
		return nil, failure(body.Blocks[0].DefRange(),
			"a variables file can only contain name = value assignments; blocks belong in the task file")
	}
	for _, a := range attributes(body) {
		v, ok := p.value(a.Expr, runtimeNames|wantString)
		if !ok {
			continue
		}
		switch {
		case v.IsNull():
			return nil, failure(a.Expr.Range(), "the value must not be null; remove it to use the default")
		case v.Type().IsPrimitiveType():
			out[a.Name], _ = toString(v)
		default:
			out[a.Name] = string(a.Expr.Range().SliceBytes(p.src))
		}
	}
	if len(p.list) > 0 {
		return nil, failure(p.sorted()[0].rng, invalid)
	}
	return out, nil
}

// Declared returns the variables that a task file declares, in source order. It only fails if src is not valid HCL,
// because callers use it to collect variable values before parsing the file.
func Declared(src []byte, fileName string) ([]api.Variable, error) {
	p := newParser(src, fileName, nil)
	body := p.parse()
	if body == nil {
		return nil, p.err()
	}
	p.readVariables(body)
	out := []api.Variable{}
	for name, v := range p.variables {
		at := p.detail(v.rng, "")
		out = append(out, api.Variable{Name: name, Description: v.description, Type: typeName(v.typ),
			Default: v.defaultText, Sensitive: v.sensitive, Line: at.Line, Column: at.Column})
	}
	slices.SortStableFunc(out, func(a, b api.Variable) int { return cmp.Compare(a.Line, b.Line) })
	return out, nil
}
