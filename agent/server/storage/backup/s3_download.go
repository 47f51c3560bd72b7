package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/minio/minio-go/v7"
)

var errNoRanges = errors.New("the store doesn't support reading a part of a file")

func (s *s3) Get(ctx context.Context, name string, limit int64) ([]byte, error) {
	d := &s3Download{ctx: ctx, store: s, name: name}
	if err := d.request(); err != nil {
		return nil, err
	}
	defer d.Close()
	return readAtMost(d, limit)
}

func (s *s3) Open(ctx context.Context, name string, offset, length int64) (io.ReadCloser, int64, error) {
	d := &s3Download{ctx: ctx, store: s, name: name, offset: offset}
	if length > 0 {
		d.end = offset + length
	}
	if err := d.request(); err != nil {
		return nil, 0, err
	}
	if d.size < 0 {
		d.Close()
		return nil, 0, errNoRanges
	}
	return d, d.size, nil
}

// Size doesn't use HEAD, whose errors have no body: a missing bucket would look like a missing file.
func (s *s3) Size(ctx context.Context, name string) (int64, error) { return sizeOf(ctx, s, name) }

// s3Download reads a file. If a response breaks off, it asks for the rest.
type s3Download struct {
	ctx         context.Context
	store       *s3
	name        string
	offset, end int64 // what is left to read; end is 0 for the rest of the file

	body    io.ReadCloser
	size    int64 // of the whole file; negative if the store doesn't say
	etag    string
	retries *retries // since the last byte arrived
}

// request sets body, size and etag.
func (d *s3Download) request() error {
	if err := checkName(d.name); err != nil {
		return err
	}
	var options minio.GetObjectOptions
	if d.end > 0 {
		options.Set("Range", fmt.Sprintf("bytes=%d-%d", d.offset, d.end-1))
	} else if d.offset > 0 {
		options.Set("Range", fmt.Sprintf("bytes=%d-", d.offset))
	}
	var body io.ReadCloser
	var info minio.ObjectInfo
	var header http.Header
	beyondEnd := false
	s := d.store
	err := s.do(d.ctx, retryTransport{next: s.transport, streams: true}, func(client *minio.Core) (err error) {
		body, info, header, err = client.GetObject(d.ctx, s.bucket, s.folder+d.name, options)
		beyondEnd = minio.ToErrorResponse(err).StatusCode == http.StatusRequestedRangeNotSatisfiable
		return err
	})
	switch {
	case beyondEnd && d.offset == 0:
		d.body = http.NoBody
		return nil
	case beyondEnd:
		return errTooShort
	case err != nil:
		return err
	}
	var first, last int64
	if _, err := fmt.Sscanf(header.Get("Content-Range"), "bytes %d-%d/%d", &first, &last, &d.size); err != nil {
		d.size = info.Size
	}
	tooLong := d.end > 0 && info.Size > d.end-d.offset
	if first != d.offset || tooLong {
		body.Close()
		return errNoRanges
	}
	d.body = body
	d.etag = info.ETag
	return nil
}

func (d *s3Download) Read(p []byte) (int, error) {
	for {
		n, err := d.body.Read(p)
		d.offset += int64(n)
		if n > 0 {
			d.retries = nil
		}
		switch {
		case err == nil, err == io.EOF:
			return n, err
		case n > 0: // The next read gets the error again.
			return n, nil
		}
		if err := d.resume(err); err != nil {
			return 0, err
		}
	}
}

// resume replaces the body that has failed with the given error.
func (d *s3Download) resume(broken error) error {
	d.body.Close()
	if d.retries == nil {
		d.retries = newRetries(d.ctx)
	}
	if !d.retries.wait(d.ctx, http.Header{}) {
		return broken
	}
	rest := *d
	if err := rest.request(); err != nil {
		return err
	}
	if rest.etag != d.etag {
		rest.Close()
		return errors.New("the file was replaced while it was read")
	}
	d.body = rest.body
	return nil
}

func (d *s3Download) Close() error { return d.body.Close() }
