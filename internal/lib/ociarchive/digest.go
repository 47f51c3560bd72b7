package ociarchive

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"

	"cube/api"
)

// ErrDigest indicates that a blob's content doesn't match its digest.
var ErrDigest = errors.New("wrong digest")

// BlobOf returns the digest and size of the given content.
func BlobOf(content []byte) api.Blob {
	return api.Blob{Digest: fmt.Sprintf("sha256:%x", sha256.Sum256(content)), Size: int64(len(content))}
}

// CheckSum returns an error with api.CodeInvalid if the SHA-256 hash doesn't match the given digest.
func CheckSum(sum hash.Hash, want string) error {
	if got := digestOf(sum); got != want {
		return invalid("%w: expected %s, got %s", ErrDigest, want, got)
	}
	return nil
}

func digestOf(sum hash.Hash) string { return fmt.Sprintf("sha256:%x", sum.Sum(nil)) }

// Verify returns a reader for the first b.Size bytes of r. If they don't match b.Digest, the reader returns an error
// instead of the last bytes, so the caller can never read a corrupt blob to the end.
func Verify(r io.Reader, b api.Blob) io.Reader {
	return &verifier{from: io.LimitedReader{R: r, N: b.Size}, sum: sha256.New(), digest: b.Digest}
}

type verifier struct {
	from   io.LimitedReader
	sum    hash.Hash
	digest string
}

func (v *verifier) Read(p []byte) (int, error) {
	n, err := v.from.Read(p)
	v.sum.Write(p[:n])
	if v.from.N == 0 {
		if err := CheckSum(v.sum, v.digest); err != nil {
			return 0, err
		}
		return n, io.EOF
	}
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}
