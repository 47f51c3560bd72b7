package jobspec

import (
	"errors"
	"fmt"
	"slices"

	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/function"
	"github.com/zclconf/go-cty/cty/function/stdlib"

	"cube/jobspec/shell"
)

// builtin is a function that task files can call. Every call goes through parser.call, which enforces the limits.
type builtin struct {
	function function.Function
	uses     []argumentUse // one for each argument; the last one repeats
	// check refuses a call that would take too much time or memory. A function needs a check if its work or its result
	// can be much larger than its arguments. The arguments have the right types and no marks.
	check func(p *parser, args []cty.Value) error
}

// argumentUse says what a function does with an argument. This decides whether the argument may contain runtime
// variables and secrets, and what becomes of a number such as 1.20 (see sourceText).
type argumentUse uint8

const (
	readText    argumentUse = iota // inspects or changes the text
	readNumber                     // calculates with the number
	copyText                       // copies the text to the result unchanged
	copyJSON                       // encodes the value as JSON, which the client allows for in secrets
	copyValue                      // copies elements to the result along with their marks, and compares map keys
	copyWritten                    // like copyValue, but drops marks, so a number such as 1.20 must become text
)

// functions returns the functions that Cube shares with Nomad, and shellwords. All are pure.
func functions() map[string]builtin {
	use := func(uses ...argumentUse) []argumentUse { return uses }
	text, number, value := use(readText), use(readNumber), use(copyValue)
	return map[string]builtin{
		"chomp":         {stdlib.ChompFunc, text, nil},
		"format":        {stdlib.FormatFunc, use(copyText, copyWritten), checkFormat},
		"formatlist":    {stdlib.FormatListFunc, use(copyText, copyWritten), checkFormatList},
		"indent":        {stdlib.IndentFunc, use(readNumber, readText), checkIndent},
		"join":          {stdlib.JoinFunc, use(copyText), checkJoin},
		"lower":         {stdlib.LowerFunc, text, nil},
		"regex":         {stdlib.RegexFunc, text, checkRegex},
		"regex_replace": {stdlib.RegexReplaceFunc, text, checkRegexReplace},
		"regexall":      {stdlib.RegexAllFunc, text, checkRegexAll},
		"replace":       {stdlib.ReplaceFunc, text, checkReplace},
		"shellwords":    {shellWordsFunction(), text, nil},
		"split":         {stdlib.SplitFunc, text, checkSplit},
		"strlen":        {stdlib.StrlenFunc, text, nil},
		"strrev":        {stdlib.ReverseFunc, text, nil},
		"substr":        {stdlib.SubstrFunc, use(readText, readNumber), nil},
		"title":         {stdlib.TitleFunc, text, nil},
		"trim":          {stdlib.TrimFunc, text, nil},
		"trimprefix":    {stdlib.TrimPrefixFunc, text, nil},
		"trimspace":     {stdlib.TrimSpaceFunc, text, nil},
		"trimsuffix":    {stdlib.TrimSuffixFunc, text, nil},
		"upper":         {stdlib.UpperFunc, text, nil},

		"coalesce":     {stdlib.CoalesceFunc, value, nil},
		"coalescelist": {stdlib.CoalesceListFunc, use(copyWritten), nil},
		"compact":      {stdlib.CompactFunc, text, nil},
		"concat":       {stdlib.ConcatFunc, value, nil},
		"contains":     {stdlib.ContainsFunc, text, nil},
		"distinct":     {distinctFunction(), value, checkDistinct},
		"element":      {stdlib.ElementFunc, use(copyValue, readNumber), nil},
		"flatten":      {stdlib.FlattenFunc, value, nil},
		"keys":         {stdlib.KeysFunc, value, nil},
		"length":       {lengthFunction(), value, nil},
		"lookup":       {stdlib.LookupFunc, use(copyValue, readText, copyValue), nil},
		"merge":        {stdlib.MergeFunc, value, nil},
		"range":        {stdlib.RangeFunc, number, checkRange},
		"reverse":      {stdlib.ReverseListFunc, value, nil},
		"slice":        {stdlib.SliceFunc, use(copyValue, readNumber), nil},
		"sort":         {stdlib.SortFunc, text, nil},
		"values":       {stdlib.ValuesFunc, value, nil},
		"zipmap":       {stdlib.ZipmapFunc, use(readText, copyValue), nil},

		"abs":      {stdlib.AbsoluteFunc, number, nil},
		"ceil":     {stdlib.CeilFunc, number, nil},
		"floor":    {stdlib.FloorFunc, number, nil},
		"max":      {stdlib.MaxFunc, number, nil},
		"min":      {stdlib.MinFunc, number, nil},
		"parseint": {stdlib.ParseIntFunc, use(readText, readNumber), nil},

		"jsondecode": {stdlib.JSONDecodeFunc, text, checkJSONDecode},
		"jsonencode": {stdlib.JSONEncodeFunc, use(copyJSON), nil},
		"tobool":     {stdlib.MakeToFunc(cty.Bool), text, nil},
		"tonumber":   {stdlib.MakeToFunc(cty.Number), text, nil},
		"tostring":   {stdlib.MakeToFunc(cty.String), use(copyText), nil},
	}
}

// HasFunction reports whether task files can call the Nomad function with the given name.
func HasFunction(name string) bool {
	_, ok := functions()[name]
	return ok
}

// lengthFunction counts elements. The one in stdlib refuses a map that is written as { a = 1 }.
func lengthFunction() function.Function {
	return function.New(&function.Spec{
		Params: []function.Parameter{{Name: "collection", Type: cty.DynamicPseudoType, AllowMarked: true}},
		Type:   function.StaticReturnType(cty.Number),
		Impl: func(args []cty.Value, _ cty.Type) (cty.Value, error) {
			collection, marks := args[0].Unmark()
			if !collection.CanIterateElements() {
				return cty.NilVal, fmt.Errorf("the argument must be a list or a map, not %s; for text, use strlen",
					typeName(collection.Type()))
			}
			return cty.NumberIntVal(int64(collection.LengthInt())).WithMarks(marks), nil
		},
	})
}

// shellWordsFunction splits a command line, so that one variable can hold several arguments.
func shellWordsFunction() function.Function {
	return function.New(&function.Spec{
		Params: []function.Parameter{{Name: "text", Type: cty.String}},
		Type:   function.StaticReturnType(cty.List(cty.String)),
		Impl: func(args []cty.Value, _ cty.Type) (cty.Value, error) {
			line := args[0].AsString()
			words, operator, err := shell.Split(line)
			switch {
			case err != nil:
				return cty.NilVal, err
			case operator >= 0:
				return cty.NilVal, fmt.Errorf("only a shell understands %c; quote it, or use sh -c", line[operator])
			case len(words) == 0:
				return cty.ListValEmpty(cty.String), nil
			}
			values := make([]cty.Value, len(words))
			for i, word := range words {
				values[i] = cty.StringVal(word)
			}
			return cty.ListVal(values), nil
		},
	})
}

// distinctFunction removes the elements that have the same text as an earlier one. The one in stdlib formats both sides
// each time it compares two fractions, which is too slow for a long list.
func distinctFunction() function.Function {
	return function.New(&function.Spec{
		Params: []function.Parameter{{Name: "list", Type: cty.DynamicPseudoType, AllowMarked: true}},
		Type:   function.StaticReturnType(cty.DynamicPseudoType),
		Impl: func(args []cty.Value, _ cty.Type) (cty.Value, error) {
			list, marks := args[0].Unmark()
			if !isList(list) {
				return cty.NilVal, errors.New("the argument must be a list")
			}
			var seen []string
			var kept []cty.Value
			for i, element := range list.AsValueSlice() {
				text, err := toString(element)
				if err != nil {
					return cty.NilVal, fmt.Errorf("element %d %w", i, err)
				}
				if !slices.Contains(seen, text) {
					seen = append(seen, text)
					kept = append(kept, element)
				}
			}
			return cty.TupleVal(kept).WithMarks(marks), nil
		},
	})
}

// checkDistinct is needed because distinct both compares and copies its elements.
func checkDistinct(_ *parser, args []cty.Value) error { return refusePlaceholders(args[0]) }

func isList(v cty.Value) bool {
	return !v.IsNull() && (v.Type().IsTupleType() || v.Type().IsListType())
}
