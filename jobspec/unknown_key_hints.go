package jobspec

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/agext/levenshtein"
	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"

	"cube/api"
)

// home is a block that accepts a key.
type home struct {
	block string // as in a task file: port "name"
	kind  string // type of the block, such as port
	depth int    // number of enclosing blocks
}

// survey collects the keys that each block accepts. To do this, the readers read an empty task file that contains every
// block once, and survey records the keys that they ask for. So there is no second list of keys to maintain.
type survey struct {
	homes map[string][]home // by key, outermost first
	depth int
}

func surveyTaskFile() map[string][]home {
	p := newParser(nil, "", nil)
	p.survey = &survey{homes: map[string][]home{}}
	p.readJob(emptyBlock("job", 1))
	for _, homes := range p.survey.homes {
		slices.SortStableFunc(homes, func(a, b home) int { return cmp.Compare(a.depth, b.depth) })
	}
	return p.survey.homes
}

func emptyBlock(kind string, labels int) *hclsyntax.Block {
	return &hclsyntax.Block{Type: kind, Labels: slices.Repeat([]string{"name"}, labels),
		LabelRanges: make([]hcl.Range, labels),
		Body:        &hclsyntax.Body{}}
}

// visit reads an empty block of a kind.
func (s *survey) visit(outer *body, kind string, labels int, read func(*body)) {
	inner := outer.p.open(emptyBlock(kind, labels), kind)
	s.depth++
	read(inner)
	inner.finish()
	s.depth--
}

// note records the keys that were asked for in a block.
func (s *survey) note(block *hclsyntax.Block, keys []string) {
	title := strings.Join(append([]string{block.Type}, slices.Repeat([]string{`"name"`}, len(block.Labels))...), " ")
	for _, key := range slices.Compact(slices.Sorted(slices.Values(keys))) {
		s.homes[key] = append(s.homes[key], home{block: title, kind: block.Type, depth: s.depth})
	}
}

// home returns a hint for a key that a block does not accept: the outermost blocks that do. It returns "" if there are
// none.
func (p *parser) home(key string, here *body) string {
	if p.homes == nil {
		p.homes = surveyTaskFile()
	}
	homes := slices.DeleteFunc(slices.Clone(p.homes[key]), func(h home) bool { return h.kind == here.block.Type })
	if len(homes) == 0 {
		return ""
	}
	homes = slices.DeleteFunc(homes, func(h home) bool { return h.depth > homes[0].depth })
	if len(homes) == 1 {
		return fmt.Sprintf("; it belongs in %s { ... }", homes[0].block)
	}
	kinds := make([]string, len(homes))
	for i, h := range homes {
		kinds[i] = h.kind
	}
	last := len(kinds) - 1
	return fmt.Sprintf("; it belongs in %s or %s", strings.Join(kinds[:last], ", "), kinds[last])
}

// didYouMean suggests the word that is closest to a misspelled one. It returns "" if none is close.
func didYouMean(word string, words []string) string {
	const most = 2 // maximum number of changed letters, as in Terraform
	if len(word) > api.MaxNameLength {
		return ""
	}
	best, least := "", min(most+1, len(word))
	for _, w := range slices.Sorted(slices.Values(words)) {
		if d := levenshtein.Distance(word, w, nil); d < least {
			best, least = w, d
		}
	}
	if best == "" {
		return ""
	}
	return fmt.Sprintf("; did you mean %q?", best)
}
