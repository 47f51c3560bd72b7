package logstore

import (
	"bytes"
	"encoding/binary"
	"iter"
	"regexp"
	"regexp/syntax"
	"slices"
	"unicode/utf8"
)

// pattern finds matching lines. Package regexp is far slower than decompression, so it only gets the lines that have
// a piece of text without which there can be no match.
type pattern struct {
	*regexp.Regexp
	needles [][]byte // every match contains one of them; nil if none are known
	fold    bool     // the needles are in lower case, and stand for any case
}

const maxNeedles = 16

func compile(expression string) (*pattern, error) {
	re, err := regexp.Compile(expression)
	if err != nil {
		return nil, err
	}
	tree, err := syntax.Parse(expression, syntax.Perl)
	if err != nil {
		return nil, err
	}
	p := &pattern{Regexp: re}
	literals := requiredLiterals(tree)
	p.fold = slices.ContainsFunc(literals, func(l *syntax.Regexp) bool { return l.Flags&syntax.FoldCase != 0 })
	for _, l := range literals {
		// Spaces can stand for a tab, so the needle is the longest word.
		words := bytes.Split([]byte(string(l.Rune)), []byte(" "))
		needle := slices.MaxFunc(words, func(a, b []byte) int { return len(a) - len(b) })
		if p.fold {
			needle = appendLower(nil, needle)
		}
		p.needles = append(p.needles, needle)
	}
	return p, nil
}

// requiredLiterals returns literals of which every match contains one, or nil.
func requiredLiterals(re *syntax.Regexp) (literals []*syntax.Regexp) {
	switch re.Op {
	case syntax.OpLiteral:
		ascii := slices.Max(re.Rune) < utf8.RuneSelf
		comparesByBytes := re.Flags&syntax.FoldCase == 0 && !slices.Contains(re.Rune, utf8.RuneError)
		if ascii || comparesByBytes {
			return []*syntax.Regexp{re}
		}
	case syntax.OpCapture, syntax.OpPlus:
		return requiredLiterals(re.Sub[0])
	case syntax.OpConcat:
		for _, sub := range re.Sub {
			if found := requiredLiterals(sub); shortest(found) > shortest(literals) {
				literals = found
			}
		}
	case syntax.OpAlternate:
		for _, sub := range re.Sub {
			found := requiredLiterals(sub)
			literals = append(literals, found...)
			if found == nil || len(literals) > maxNeedles {
				return nil
			}
		}
	}
	return literals
}

func shortest(literals []*syntax.Regexp) int {
	if literals == nil {
		return 0
	}
	return len(slices.MinFunc(literals, func(a, b *syntax.Regexp) int { return len(a.Rune) - len(b.Rune) }).Rune)
}

// appendLower sets the bit that makes an ASCII letter lower case. It does so in all bytes, which is fast, and at worst
// makes one more line a candidate.
func appendLower(to, text []byte) []byte {
	for ; len(text) >= 8; text = text[8:] {
		to = binary.LittleEndian.AppendUint64(to, binary.LittleEndian.Uint64(text)|0x2020202020202020)
	}
	for _, c := range text {
		to = append(to, c|0x20)
	}
	return to
}

// hasKelvinOrLongS reports whether text has the Kelvin sign or the long s. No other character outside ASCII matches an
// ASCII letter when case is ignored.
func hasKelvinOrLongS(text []byte) bool {
	return bytes.ContainsRune(text, '\u212a') || bytes.ContainsRune(text, '\u017f')
}

// candidates yields the lines that may match. The block must end with a newline. scratch is a buffer to reuse.
func (p *pattern) candidates(block []byte, scratch *[]byte) iter.Seq[[]byte] {
	if p.needles == nil {
		return bytes.Lines(block)
	}
	if p.fold && hasKelvinOrLongS(block) {
		return bytes.Lines(block)
	}
	haystack := block
	if p.fold {
		*scratch = appendLower((*scratch)[:0], block)
		haystack = *scratch
	}
	return func(yield func([]byte) bool) {
		next := slices.Repeat([]int{-1}, len(p.needles)) // where each needle occurs next; len(block) if nowhere
		from := 0
		for {
			for i, needle := range p.needles {
				if next[i] < from {
					before, _, _ := bytes.Cut(haystack[from:], needle)
					next[i] = from + len(before)
				}
			}
			at := slices.Min(next)
			if at == len(block) {
				return
			}
			from = at + bytes.IndexByte(block[at:], '\n') + 1
			lineStart := bytes.LastIndexByte(block[:at], '\n') + 1
			if !yield(block[lineStart:from]) {
				return
			}
		}
	}
}
