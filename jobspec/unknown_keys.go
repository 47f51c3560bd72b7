package jobspec

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/agext/levenshtein"
	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"

	"cube/api"
)

func (b *body) reportUnknownKey(name string, rng hcl.Range, known []string) {
	if b.p.full() {
		b.p.errorCount++
		return
	}
	if isPlannedKey(name) {
		b.p.add(rng, api.CodeNotSupported, fmt.Sprintf("%s is not supported yet", name))
		return
	}
	hint := cmp.Or(b.hints[name], b.pluralHint(name), b.p.misplacedKeyHint(name, b), didYouMean(name, known))
	if hint == "" {
		keys := slices.Compact(slices.Sorted(slices.Values(known)))
		hint = fmt.Sprintf("; %s accepts %s", b.title, cmp.Or(strings.Join(keys, ", "), "none"))
	}
	b.p.addf(rng, "unknown key %q%s", name, hint)
}

// blockExample shows how to write a block that Docker users know as a list of strings. It returns "" for other blocks.
func blockExample(kind string) string {
	switch kind {
	case "port":
		return `port "http" { to = 8080 }`
	case "volume":
		return `volume "data" { destination = "/data" }`
	}
	return ""
}

// pluralHint explains what replaces Compose's "ports" and "volumes". It returns "" for other keys.
func (b *body) pluralHint(key string) string {
	kind := strings.TrimSuffix(key, "s")
	if example := blockExample(kind); example != "" && slices.Contains(b.blocks, kind) {
		return "; write a block for each, such as " + example
	}
	return ""
}

// isPlannedKey reports whether key belongs to a planned feature that is not yet supported.
func isPlannedKey(key string) bool {
	return key == "service"
}

// keyLocation identifies a block in which a given key is valid.
type keyLocation struct {
	block string // block header, such as port "name"
	kind  string // block type, such as port
	depth int    // number of enclosing blocks
}

// keyCollector discovers which keys each block accepts. It runs the decoders on empty blocks and records the keys that
// they look up, so there is no separate schema to maintain.
type keyCollector struct {
	locations map[string][]keyLocation // blocks that accept each key, outermost first
	depth     int
}

func collectKeys() map[string][]keyLocation {
	p := newParser(nil, "", nil)
	p.collector = &keyCollector{locations: map[string][]keyLocation{}}
	p.readJob(emptyBlock("job", 1))
	for _, locs := range p.collector.locations {
		slices.SortStableFunc(locs, func(a, b keyLocation) int { return cmp.Compare(a.depth, b.depth) })
	}
	return p.collector.locations
}

func emptyBlock(kind string, labels int) *hclsyntax.Block {
	return &hclsyntax.Block{Type: kind, Labels: slices.Repeat([]string{"name"}, labels),
		LabelRanges: make([]hcl.Range, labels),
		Body:        &hclsyntax.Body{}}
}

// visit runs a decoder on an empty block of the given type.
func (s *keyCollector) visit(outer *body, kind string, labels int, read func(*body)) {
	inner := outer.p.open(emptyBlock(kind, labels), kind)
	s.depth++
	read(inner)
	inner.finish()
	s.depth--
}

// record stores the keys that the given block accepts.
func (s *keyCollector) record(block *hclsyntax.Block, keys []string) {
	title := block.Type + strings.Repeat(` "name"`, len(block.Labels))
	for _, key := range slices.Compact(slices.Sorted(slices.Values(keys))) {
		s.locations[key] = append(s.locations[key], keyLocation{block: title, kind: block.Type, depth: s.depth})
	}
}

// misplacedKeyHint tells the user which block a misplaced key belongs in. It returns "" if no block accepts the key.
func (p *parser) misplacedKeyHint(key string, here *body) string {
	if p.keyLocations == nil {
		p.keyLocations = collectKeys()
	}
	locs := slices.DeleteFunc(slices.Clone(p.keyLocations[key]),
		func(h keyLocation) bool { return h.kind == here.block.Type })
	if len(locs) == 0 {
		return ""
	}
	locs = slices.DeleteFunc(locs, func(h keyLocation) bool { return h.depth > locs[0].depth })
	if len(locs) == 1 {
		return fmt.Sprintf("; it belongs in %s { ... }", locs[0].block)
	}
	kinds := make([]string, len(locs))
	for i, h := range locs {
		kinds[i] = h.kind
	}
	last := len(kinds) - 1
	return fmt.Sprintf("; it belongs in %s or %s", strings.Join(kinds[:last], ", "), kinds[last])
}

// didYouMean suggests the closest match for a misspelled word. It returns "" if there is no close match.
func didYouMean(word string, words []string) string {
	const maxDistance = 2 // maximum edit distance, as in Terraform
	if len(word) > api.MaxNameLength {
		return ""
	}
	best, bestDistance := "", min(maxDistance+1, len(word))
	for _, w := range slices.Sorted(slices.Values(words)) {
		if len(w) > len(word)+maxDistance*utf8.UTFMax { // It can't match, and a long one is slow to compare.
			continue
		}
		if d := levenshtein.Distance(word, w, nil); d < bestDistance {
			best, bestDistance = w, d
		}
	}
	if best == "" {
		return ""
	}
	return fmt.Sprintf("; did you mean %q?", best)
}
