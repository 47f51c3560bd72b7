package jobspec

import (
	"io"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/hashicorp/hcl/v2/hclwrite"

	"cube/api"
)

// maxFormatted limits the output of Format. Equals signs are aligned with the longest key, so one huge key followed by
// many short ones would turn a small file into gigabytes of spaces.
const maxFormatted = 4 * api.MaxSourceBytes

// Format formats a task file without changing its meaning. It returns an error if src is not valid HCL or the result
// would be too large, but performs no other validation.
func Format(src []byte, fileName string) ([]byte, error) {
	p := newParser(src, fileName, nil)
	if p.parse() == nil {
		return nil, p.err()
	}
	// Measure the output first. Only an hclwrite.File can write its tokens without buffering them. It is built from the
	// lexer's tokens, because parsing src into a File would take far more memory.
	lexed, _ := hclsyntax.LexConfig(p.src, fileName, hcl.InitialPos) // The parser has found no errors.
	tokens := make(hclwrite.Tokens, len(lexed))
	for i, t := range lexed {
		tokens[i] = &hclwrite.Token{Type: t.Type, Bytes: t.Bytes}
	}
	file := hclwrite.NewEmptyFile()
	file.Body().AppendUnstructuredTokens(tokens)
	if _, err := file.WriteTo(&limitedDiscard{remaining: maxFormatted}); err != nil {
		return nil, api.Errorf(api.CodeTooLarge, "%s would be larger than %d MiB after formatting: use shorter keys",
			fileName, maxFormatted>>20)
	}
	return hclwrite.Format(p.src), nil
}

// limitedDiscard is a writer that discards its input and fails once the size limit is exceeded.
type limitedDiscard struct{ remaining int }

func (w *limitedDiscard) Write(p []byte) (int, error) {
	w.remaining -= len(p)
	if w.remaining < 0 {
		return 0, io.ErrShortWrite
	}
	return len(p), nil
}
