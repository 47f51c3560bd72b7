package shell

import (
	"errors"
	"strings"
)

// Split splits a command line into words. Quotes group words, and a backslash escapes the next character. Nothing is
// expanded. operator is the index of the first of ;&|<> that is not quoted, or -1. Only a shell could act on those.
func Split(s string) (words []string, operator int, err error) {
	var word strings.Builder
	var quote rune
	inWord, escaped := false, false
	operator = -1
	for i, r := range s {
		switch {
		case escaped:
			word.WriteRune(r)
			escaped = false
		case r == '\\' && quote != '\'':
			escaped = true
		case quote != 0 && r == quote:
			quote = 0
		case quote != 0:
			word.WriteRune(r)
		case r == '"' || r == '\'':
			quote = r
		case strings.ContainsRune(" \t\n\r", r):
			if inWord {
				words = append(words, word.String())
				word.Reset()
			}
			inWord = false
			continue
		default:
			if operator < 0 && strings.ContainsRune(";&|<>", r) {
				operator = i
			}
			word.WriteRune(r)
		}
		inWord = true
	}
	if quote != 0 || escaped {
		return nil, -1, errors.New("unterminated quote")
	}
	if inWord {
		words = append(words, word.String())
	}
	return words, operator, nil
}
