// Package textfile reads text as people save it. Git for Windows ends lines with CRLF, Notepad may add a byte order
// mark, and Windows PowerShell writes UTF-16.
//
// It is for the files that Cube itself interprets. Secrets, and the files that a project ships, stay byte for byte.
package textfile

import (
	"bytes"
	"fmt"
	"io"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Decode returns a file's text in UTF-8, without a byte order mark, and with LF at the end of its lines. Invalid UTF-8
// stays as it is, for the caller to refuse.
func Decode[T string | []byte](saved T) T {
	text, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), []byte(saved)) // No decoder of these fails.
	return T(bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")))
}

// MaxSaved returns how many bytes a text of the given size can take in a file. In UTF-16, CRLF takes four.
func MaxSaved(size int) int { return 4*size + 3 }

// Read reads and decodes a file whose text may have up to limit bytes.
func Read(r io.Reader, limit int) ([]byte, error) {
	saved, err := io.ReadAll(io.LimitReader(r, int64(MaxSaved(limit))+1))
	if err != nil {
		return nil, err
	}
	text := Decode(saved)
	if len(text) > limit {
		return nil, fmt.Errorf("the file is too large: the limit is %d bytes", limit)
	}
	return text, nil
}
