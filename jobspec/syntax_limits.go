package jobspec

import (
	"bytes"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"

	"cube/api"
)

// These limits are checked before the HCL parser runs. The parser recurses for each bracket, template, unary operator
// and conditional, so 70 KB of "(" is enough to overflow the stack and crash the process. The limits keep the recursion
// depth to a few thousand calls.
const (
	maxNesting = 64 // nesting depth of brackets, blocks, strings and interpolations
	maxChain   = 64 // maxChain limits the number of chained operators, since each one adds a level of recursion.
	maxDigits  = 15 // maxDigits limits numbers to as many digits as a float64 can represent exactly.
	// maxTokens bounds memory usage. The lexer needs about 100 bytes per token, and the parser several times that.
	maxTokens = 150_000
	// memoryPerToken is what the lexer, the parser and the evaluation need together.
	memoryPerToken = 500
	// The parser joins the pieces of a string one by one, and each time copies the text so far and the list of pieces.
	// That is quadratic: 74,000 times "$a" took over 17 seconds. Copying this many bytes counts as one unit of maxWork.
	copiedPerWork = 1 << 10
	bytesPerPiece = 16
)

// Memory estimates how many bytes it takes to parse src.
func Memory(src string) int64 {
	return memoryPerToken * int64(min(estimateTokens([]byte(src)), maxTokens))
}

// checkLimits reports whether the text is safe to parse.
func (p *parser) checkLimits() bool {
	if len(p.src) > api.MaxSourceBytes {
		p.src = nil // Discard the source so that the error message doesn't quote it.
		p.addf(hcl.Range{Start: hcl.InitialPos}, "the file is too large: the limit is %d bytes", api.MaxSourceBytes)
		return false
	}
	if i := firstInvalidByte(p.src); i >= 0 {
		what := "a NUL character"
		if p.src[i] != 0 {
			what = "invalid UTF-8"
		}
		p.addf(p.rangeAtOffset(i), "the file contains %s", what)
		return false
	}
	if n := estimateTokens(p.src); n > maxTokens {
		p.addf(hcl.Range{Start: hcl.InitialPos}, "the file is too large: it has about %d tokens, and the limit is %d",
			n, maxTokens)
		return false
	}
	tokens, _ := hclsyntax.LexConfig(p.src, p.file, hcl.InitialPos) // ignore errors; the parser will report them
	return p.checkNesting(tokens) && p.checkStrings(tokens)
}

// checkStrings charges for joining the pieces of strings. The lexer starts a new piece at each line, $ and %.
func (p *parser) checkStrings(tokens hclsyntax.Tokens) bool {
	sizes := []int{0} // what the parser copies for the next piece, at each level of nesting
	for _, t := range tokens {
		top := len(sizes) - 1
		switch {
		case opens(t.Type):
			sizes = append(sizes, 0)
		case closes(t.Type): // checkNesting has matched the brackets.
			sizes = sizes[:top]
		case t.Type == hclsyntax.TokenQuotedLit, t.Type == hclsyntax.TokenStringLit:
			if err := p.spend(sizes[top] / copiedPerWork); err != nil {
				p.addf(t.Range, "the strings have too many lines, or too many $ and %% signs: read long ones with file()")
				return false
			}
			sizes[top] += len(t.Bytes) + bytesPerPiece
		}
	}
	return true
}

// firstInvalidByte returns the offset of the first NUL or invalid UTF-8 byte in src, or -1 if there is none.
func firstInvalidByte(src []byte) int {
	for i := 0; i < len(src); {
		r, n := utf8.DecodeRune(src[i:])
		notUTF8 := r == utf8.RuneError && n == 1
		if r == 0 || notUTF8 {
			return i
		}
		i += n
	}
	return -1
}

// estimateTokens returns an upper bound on the number of tokens without running the lexer. Words inside strings are
// included in the count.
func estimateTokens(src []byte) int {
	n := 0
	inName, inNumber := false, false
	for i, c := range src {
		digit := c >= '0' && c <= '9'
		letter := c == '_' || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z')
		space := c == ' ' || c == '\t'
		alphanumeric := letter || digit
		continuesName := inName && alphanumeric
		continuesNumber := inNumber && digit
		continues := continuesName || continuesNumber || !utf8.RuneStart(c)
		startsToken := !space && !continues
		startsPiece := i > 0 && strings.IndexByte(`"$%`, src[i-1]) >= 0 // In a string, even a space can start a token.
		if startsPiece || startsToken {
			n++
		}
		inName = letter || continuesName
		inNumber = digit && !inName
	}
	return n
}

// level is one nesting level: an open bracket, string or interpolation.
type level struct {
	open  hclsyntax.Token
	chain int // operators since the start of the expression
}

// checkNesting bounds the parser's recursion depth. It rejects mismatched brackets, which could cause the depth to be
// underestimated.
func (p *parser) checkNesting(tokens hclsyntax.Tokens) bool {
	stack := make([]level, 1, maxNesting+1)
	for i, t := range tokens {
		top := &stack[len(stack)-1]
		switch {
		case t.Type == hclsyntax.TokenLessThan && tokens[i+1].Type == t.Type: // The last token is the end of the file.
			p.addf(t.Range, "nothing may follow the name of a heredoc, as in <<EOT, not even a space")
			return false
		case t.Type == hclsyntax.TokenTemplateControl:
			p.addf(t.Range, "%s is not supported in a task file; write %%%%{ to escape it", "%{")
			return false
		case opens(t.Type):
			if len(stack) > maxNesting {
				p.addf(t.Range, "brackets, blocks and strings are nested too deeply: the limit is %d", maxNesting)
				return false
			}
			top.chain += chained(t.Type)
			stack = append(stack, level{open: t})
		case closes(t.Type):
			if len(stack) == 1 || closer(top.open.Type) != t.Type {
				p.addf(t.Range, "unexpected %s: no matching opening bracket", quoted(t))
				return false
			}
			stack = stack[:len(stack)-1]
		case t.Type == hclsyntax.TokenQuotedNewline:
			p.addf(top.open.Range, "unterminated string; use <<EOT ... EOT for multi-line strings")
			return false
		case t.Type == hclsyntax.TokenNumberLit:
			if message := numberError(t.Bytes); message != "" {
				p.addf(t.Range, "%s", message)
				return false
			}
		case t.Type == hclsyntax.TokenComma, endsLine(t) && (len(stack) == 1 || top.open.Type == hclsyntax.TokenOBrace):
			top.chain = 0
		default:
			top.chain += chained(t.Type)
		}
		if top.chain > maxChain {
			p.addf(t.Range, "the expression is too long: the limit is %d operators", maxChain)
			return false
		}
	}
	// The parser reports unclosed heredocs.
	if open := stack[len(stack)-1].open; len(stack) > 1 && open.Type != hclsyntax.TokenOHeredoc {
		p.addf(open.Range, "%s is never closed", quoted(open))
		return false
	}
	return true
}

func numberError(digits []byte) string {
	switch {
	case bytes.ContainsAny(digits, "eE"):
		return "numbers with an exponent are not supported"
	case len(digits) > maxDigits+1: // allow one extra character for the decimal point
		return fmt.Sprintf("the number has too many digits: the limit is %d", maxDigits)
	}
	return ""
}

func endsLine(t hclsyntax.Token) bool {
	if t.Type == hclsyntax.TokenComment {
		return bytes.HasSuffix(t.Bytes, []byte("\n"))
	}
	return t.Type == hclsyntax.TokenNewline
}

func opens(t hclsyntax.TokenType) bool { return closer(t) != hclsyntax.TokenNil }

// closer returns the token that closes t, or TokenNil if t is not an opening token.
func closer(t hclsyntax.TokenType) hclsyntax.TokenType {
	switch t {
	case hclsyntax.TokenOBrace:
		return hclsyntax.TokenCBrace
	case hclsyntax.TokenOBrack:
		return hclsyntax.TokenCBrack
	case hclsyntax.TokenOParen:
		return hclsyntax.TokenCParen
	case hclsyntax.TokenOQuote:
		return hclsyntax.TokenCQuote
	case hclsyntax.TokenOHeredoc:
		return hclsyntax.TokenCHeredoc
	case hclsyntax.TokenTemplateInterp:
		return hclsyntax.TokenTemplateSeqEnd
	}
	return hclsyntax.TokenNil
}

func closes(t hclsyntax.TokenType) bool {
	switch t {
	case hclsyntax.TokenCBrace, hclsyntax.TokenCBrack, hclsyntax.TokenCParen, hclsyntax.TokenCQuote,
		hclsyntax.TokenCHeredoc,
		hclsyntax.TokenTemplateSeqEnd:
		return true
	}
	return false
}

// chained returns 1 if t is a non-bracket token that causes the parser to recurse, and 0 otherwise.
func chained(t hclsyntax.TokenType) int {
	switch t {
	case hclsyntax.TokenMinus, hclsyntax.TokenBang, hclsyntax.TokenPlus, hclsyntax.TokenStar, hclsyntax.TokenSlash,
		hclsyntax.TokenPercent,
		hclsyntax.TokenEqualOp, hclsyntax.TokenNotEqual, hclsyntax.TokenLessThan, hclsyntax.TokenLessThanEq,
		hclsyntax.TokenGreaterThan,
		hclsyntax.TokenGreaterThanEq, hclsyntax.TokenAnd, hclsyntax.TokenOr, hclsyntax.TokenQuestion,
		hclsyntax.TokenDot,
		hclsyntax.TokenOBrack, hclsyntax.TokenOParen, hclsyntax.TokenDoubleColon:
		return 1
	}
	return 0
}

// quoted formats a token for an error message.
func quoted(t hclsyntax.Token) string {
	if t.Type == hclsyntax.TokenOHeredoc || t.Type == hclsyntax.TokenCHeredoc {
		return "the heredoc"
	}
	return sanitize(string(bytes.TrimSpace(t.Bytes)))
}
