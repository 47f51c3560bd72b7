package backup

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"

	"github.com/minio/minio-go/v7"
	"golang.org/x/sys/unix"

	"cube/internal/lib/stall"
)

// diskReserve is the free space in bytes that temporary files leave for the Raft log, which shares their disk.
const diskReserve = 128 << 20

func (s *s3) Put(ctx context.Context, name string, content []byte) error {
	return s.upload(ctx, name, bytes.NewReader(content), int64(len(content)))
}

// PutFrom goes through a temporary file, because the checksums precede the content, and a retry needs it again.
func (s *s3) PutFrom(ctx context.Context, name string, content io.Reader) error {
	f, err := os.CreateTemp(s.tempDir, "upload-*")
	if err != nil {
		return tempFileError(err)
	}
	defer f.Close()
	if err := os.Remove(f.Name()); err != nil {
		return tempFileError(err)
	}
	size, err := io.Copy(tempFileWriter{f}, stall.Reader(ctx, content))
	if err != nil {
		return err
	}
	return s.upload(ctx, name, f, size)
}

// tempFileWriter writes to a file as long as that leaves diskReserve.
type tempFileWriter struct{ file *os.File }

func (w tempFileWriter) Write(p []byte) (int, error) {
	var disk unix.Statfs_t
	err := unix.Fstatfs(int(w.file.Fd()), &disk)
	if err == nil && int64(disk.Bavail)*int64(disk.Bsize) < diskReserve {
		return 0, tempFileError(errors.New("its disk is almost full"))
	}
	n, err := w.file.Write(p)
	if err != nil {
		return n, tempFileError(err)
	}
	return n, nil
}

func tempFileError(err error) error {
	return fmt.Errorf("cannot buffer the upload in the leader's data directory: %v", withoutPath(err))
}

// upload uses a single request, which can hold a backup of snapshots.MaxSize and leaves no parts behind if it fails.
func (s *s3) upload(ctx context.Context, name string, content io.ReaderAt, size int64) error {
	open := func() io.Reader { return io.NewSectionReader(content, 0, size) }
	// Object Lock requires a checksum. Content-MD5 is the only one that all stores understand.
	md5Sum := md5.New()
	shaSum := sha256.New()
	_, err := io.Copy(io.MultiWriter(md5Sum, shaSum), open())
	if err != nil {
		return err
	}
	if err := checkName(name); err != nil {
		return err
	}
	return s.do(ctx, retryTransport{next: uploadTransport{s.transport, open}}, func(client *minio.Core) error {
		_, err := client.PutObject(ctx, s.bucket, s.folder+name, open(), size,
			base64.StdEncoding.EncodeToString(md5Sum.Sum(nil)), hex.EncodeToString(shaSum.Sum(nil)),
			minio.PutObjectOptions{DisableContentSha256: true}) // Without TLS, minio-go would sign it in chunks.
		return err
	})
}

// uploadTransport gives each attempt its own reader, because net/http may still be reading that of the previous one.
type uploadTransport struct {
	next http.RoundTripper
	open func() io.Reader
}

func (t uploadTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Body != nil && r.Body != http.NoBody {
		r.Body.Close()
		r = r.Clone(r.Context())
		r.Body = io.NopCloser(stall.Reader(r.Context(), t.open()))
	}
	return t.next.RoundTrip(r)
}
