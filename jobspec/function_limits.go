package jobspec

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/zclconf/go-cty/cty"

	"cube/api"
)

const (
	// maxResult is the maximum size in bytes of a function's arguments and result. A function can return more data than
	// it was given, so without a limit, nested calls could build huge values.
	maxResult = 16 << 10
	// maxEstimate limits the estimated size of a result before the call. Estimates are rough, so this limit only
	// protects memory. maxResult is checked after the call.
	maxEstimate = 1 << 20
	// costPerNumber is high because formatting a 512-bit number takes tens of microseconds.
	costPerNumber = 256

	maxPatternLength    = 1 << 10
	maxSearchCost       = maxWork / 4 // for one call with a regular expression
	costPerUnicodeClass = 128 << 10   // see api.UnicodeClasses
)

var (
	errLargeArguments = fmt.Errorf("the arguments are too large: the limit is %d bytes", maxResult)
	errLargeResult    = fmt.Errorf("the result is too large: the limit is %d bytes", maxResult)
	errSlowPattern    = errors.New("the search would take too long: use a simpler pattern or a shorter text")
)

// costOf estimates the work of passing a value to a function. It also covers the length of its numbers as text.
func costOf(v cty.Value) int {
	cost := sizeOf(v)
	for _, part := range cty.DeepValues(v) {
		if part.Type() == cty.Number {
			cost += costPerNumber
		}
	}
	return cost
}

// reserve charges for the estimated size of a result before the result is built.
func (p *parser) reserve(size int) error {
	if err := p.spend(min(size, maxEstimate)); err != nil {
		return err
	}
	if size > maxEstimate {
		return errLargeResult
	}
	return nil
}

func checkJoin(p *parser, args []cty.Value) error {
	return p.reserve(len(args[0].AsString()) * countValues(cty.TupleVal(args[1:])))
}

func checkSplit(p *parser, args []cty.Value) error {
	return p.reserve(strings.Count(args[1].AsString(), args[0].AsString()) * costPerValue)
}

func checkReplace(p *parser, args []cty.Value) error {
	return p.reserve(strings.Count(args[0].AsString(), args[1].AsString()) * len(args[2].AsString()))
}

func checkIndent(p *parser, args []cty.Value) error {
	spaces, _ := args[0].AsBigFloat().Int64() // Larger numbers become the largest int64.
	if spaces < 0 || spaces > maxResult {
		return fmt.Errorf("the number of spaces must be between 0 and %d", maxResult)
	}
	return p.reserve(int(spaces) * (1 + strings.Count(args[1].AsString(), "\n")))
}

// checkRange only allows whole numbers, because comparing fractions is slow. stdlib stops after 1,024 elements.
func checkRange(p *parser, args []cty.Value) error {
	if slices.ContainsFunc(args, func(v cty.Value) bool { return !v.AsBigFloat().IsInt() }) {
		return errors.New("the arguments must be whole numbers")
	}
	// Charge in advance, because a call that fails does the work but has no result to charge for.
	return p.spend(maxResult)
}

// checkJSONDecode limits nesting, because stdlib reads the text again for each level.
func checkJSONDecode(p *parser, args []cty.Value) error {
	text := args[0].AsString()
	tokens := json.NewDecoder(strings.NewReader(text))
	tokens.UseNumber()
	for depth := 0; depth <= maxNesting; {
		start := tokens.InputOffset()
		token, err := tokens.Token()
		if err != nil {
			return nil // The text has ended, or has a syntax error that stdlib reports.
		}
		switch token {
		case json.Delim('['), json.Delim('{'):
			depth++
		case json.Delim(']'), json.Delim('}'):
			depth--
		}
		if err := p.spend((costPerValue + int(tokens.InputOffset()-start)) * (1 + depth)); err != nil {
			return err
		}
	}
	return fmt.Errorf("the value is nested too deeply: the limit is %d", maxNesting)
}

// formatVerb is a verb such as %05d in the first argument of format.
type formatVerb struct {
	text     string
	argument int  // index of the value that it formats
	padding  int  // width plus precision
	plain    bool // has no flags, width or precision
	letter   byte
}

func parseFormat(format string) (verbs []formatVerb) {
	number := func(digits string) int {
		n, _ := strconv.ParseInt(digits, 10, 24) // 0 if there are no digits, and the maximum if there are too many
		return int(n)
	}
	next := 0
	syntax := regexp.MustCompile(`%%|%([-+# 0]*(\d*)(?:\.(\d*))?)(?:\[([1-9]\d*)\])?([a-zA-Z])`)
	for _, m := range syntax.FindAllStringSubmatch(format, -1) {
		text, options, width, precision, position, letter := m[0], m[1], m[2], m[3], m[4], m[5]
		if text == "%%" {
			continue
		}
		if position != "" {
			next = number(position) - 1
		}
		verbs = append(verbs, formatVerb{
			text:     text,
			argument: next,
			padding:  number(width) + number(precision),
			plain:    options == "",
			letter:   letter[0],
		})
		next++
	}
	return verbs
}

// check refuses a value that the verb can't format safely.
func (f formatVerb) check(v cty.Value) error {
	isText := v.Type() == cty.String && !v.IsNull()
	copiesText := f.plain && (f.letter == 's' || f.letter == 'v')
	if isText && copiesText {
		return nil // The text is copied unchanged.
	}
	if isText && strings.ContainsRune("bdoxXeEfgG", rune(f.letter)) {
		// stdlib would write out every digit of "1e99999999".
		if n, err := cty.ParseNumberVal(v.AsString()); err == nil && !inRange(n.AsBigFloat()) {
			return errors.New("the number is too large or too small")
		}
	}
	return refusePlaceholders(v)
}

func checkFormat(p *parser, args []cty.Value) error {
	return p.checkVerbs(parseFormat(args[0].AsString()), args[1:])
}

func checkFormatList(p *parser, args []cty.Value) error {
	format, values := args[0].AsString(), args[1:]
	rows := 1
	if i := slices.IndexFunc(values, isList); i >= 0 {
		rows = values[i].LengthInt()
	}
	if err := p.reserve(rows * len(format)); err != nil {
		return err
	}
	verbs := parseFormat(format)
	for i := range rows {
		row := slices.Clone(values)
		for k, v := range row {
			if isList(v) && i < v.LengthInt() { // stdlib refuses lists of different lengths.
				row[k] = v.Index(cty.NumberIntVal(int64(i)))
			}
		}
		if err := p.checkVerbs(verbs, row); err != nil {
			return err
		}
	}
	return nil
}

func (p *parser) checkVerbs(verbs []formatVerb, values []cty.Value) error {
	size := 0
	for _, verb := range verbs {
		if verb.argument >= len(values) {
			return fmt.Errorf("not enough arguments for %.40q", verb.text)
		}
		v := values[verb.argument]
		size += verb.padding + costOf(v)
		if size > maxEstimate {
			break
		}
		if err := verb.check(v); err != nil {
			return err
		}
	}
	return p.reserve(size)
}

func checkRegex(p *parser, args []cty.Value) error {
	_, err := p.findMatches(args[0].AsString(), args[1].AsString(), 1)
	return err
}

func checkRegexAll(p *parser, args []cty.Value) error {
	matches, err := p.findMatches(args[0].AsString(), args[1].AsString(), maxResult)
	if err != nil {
		return err
	}
	size := 0
	for _, m := range matches {
		size += len(m) / 2 * (costPerValue + m[1] - m[0]) // Each group may hold the whole match.
	}
	return p.reserve(size)
}

func checkRegexReplace(p *parser, args []cty.Value) error {
	matches, err := p.findMatches(args[1].AsString(), args[0].AsString(), maxResult)
	if err != nil {
		return err
	}
	replacement := args[2].AsString()
	references := strings.Count(replacement, "$")
	size := 0
	for _, m := range matches {
		size += len(replacement) + references*(m[1]-m[0])
	}
	return p.reserve(size)
}

// findMatches returns the positions of the first n matches and their groups. Each search is linear, but may read to the
// end of the text, so finding all matches is quadratic. findMatches therefore stops when it has reached maxSearchCost.
func (p *parser) findMatches(pattern, text string, n int) ([][]int, error) {
	if len(pattern) > maxPatternLength {
		return nil, fmt.Errorf("the pattern is too long: the limit is %d bytes", maxPatternLength)
	}
	if err := p.spend(64*len(pattern) + api.UnicodeClasses(pattern)*costPerUnicodeClass); err != nil {
		return nil, err
	}
	size := api.PatternSize(pattern)
	if size > api.MaxPatternSize {
		return nil, errors.New("the pattern is too large: repetitions such as {100} multiply its size")
	}
	re, err := regexp.Compile(pattern)
	if err != nil {
		return nil, err
	}
	// For each byte, the search may visit every instruction and copy the position of every group.
	perSearch := 1 + size*(len(text)+1)/4*(1+re.NumSubexp()/8)
	affordable := maxSearchCost / perSearch
	matches := re.FindAllStringSubmatchIndex(text, min(n, affordable))
	if err := p.spend(size*costPerValue + min(len(matches)+1, affordable)*perSearch); err != nil {
		return nil, err
	}
	if len(matches) == affordable && affordable < n {
		return nil, errSlowPattern
	}
	return matches, nil
}
