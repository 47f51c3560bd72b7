package ociarchive

import (
	"bufio"
	"cmp"
	"compress/gzip"
	"errors"
	"io"
	"strings"

	"github.com/klauspost/compress/zstd"
)

// maxZstdWindow limits a decoder's memory, which the input would otherwise choose. The zstd command has the same
// default limit, and it is enough for every compression level.
const maxZstdWindow = 128 << 20

// decompressor removes gzip or zstd compression from one stream at a time. The zero value is ready to use.
type decompressor struct {
	maxWindow int64         // 0 means maxZstdWindow
	zstd      *zstd.Decoder // reused, so that thousands of tiny files can't each allocate a window
}

// open returns the content of r, which may or may not be compressed. The result is valid until the next call.
func (d *decompressor) open(r io.Reader) (plain io.Reader, compressed bool, err error) {
	buffered := bufio.NewReader(r)
	magic, _ := buffered.Peek(4) // Ignore the error, because the next read will also fail.
	switch {
	case strings.HasPrefix(string(magic), "\x1f\x8b\x08"):
		plain, err = gzip.NewReader(buffered)
		return plain, true, err
	case !isZstd(string(magic)):
		return buffered, false, nil
	case d.zstd != nil:
		return d.zstd, true, d.zstd.Reset(buffered)
	}
	window := uint64(cmp.Or(d.maxWindow, maxZstdWindow))
	// Without concurrency, the decoder starts no goroutines and doesn't have to be closed.
	d.zstd, err = zstd.NewReader(buffered, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(window))
	return d.zstd, true, err
}

// isZstd reports whether four bytes start a normal frame or a skippable frame (RFC 8878, section 3.1).
func isZstd(magic string) bool {
	skippable := len(magic) == 4 && magic[0]&0xf0 == 0x50 && magic[1:] == "\x2a\x4d\x18"
	return magic == "\x28\xb5\x2f\xfd" || skippable
}

// Decompress returns the content of r, which may be plain or compressed with gzip or zstd. Reading fails if
// zstd needs a window of more than maxWindow bytes.
func Decompress(r io.Reader, maxWindow int64) (io.Reader, error) {
	d := decompressor{maxWindow: maxWindow}
	plain, _, err := d.open(r)
	return plain, err
}

// IsWindowTooLarge reports whether reading failed because zstd needs a larger window than it may have.
func IsWindowTooLarge(err error) bool {
	return errors.Is(err, zstd.ErrWindowSizeExceeded) || errors.Is(err, zstd.ErrDecoderSizeExceeded)
}
