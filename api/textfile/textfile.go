// Package textfile reads text as people save it. Git for Windows ends lines with CRLF, Notepad may add a byte order
// mark, and Windows PowerShell writes UTF-16.
//
// It is for the files that Cube itself interprets. Secrets, and the files that a project ships, stay byte for byte.
package textfile

import (
	"fmt"
	"io"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Decode returns a file's text in UTF-8, without a byte order mark, and with LF at the end of its lines. Invalid UTF-8
// stays as it is, for the caller to refuse.
func Decode[T string | []byte](saved T) T {
	text, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), []byte(saved)) // No decoder of these fails.
	return T(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(text)))
}

// Read reads and decodes a file whose text may have up to limit bytes.
func Read(r io.Reader, limit int) ([]byte, error) {
	const growth = 4 // In UTF-16, a line end can take four bytes.
	saved, err := io.ReadAll(io.LimitReader(r, growth*int64(limit+2)))
	if err != nil {
		return nil, err
	}
	text := Decode(saved)
	if len(text) > limit {
		return nil, fmt.Errorf("the file is too large: the limit is %d bytes", limit)
	}
	return text, nil
}
