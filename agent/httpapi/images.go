package httpapi

import (
	"cmp"
	"compress/gzip"
	"context"
	"io"
	"net/http"
	"strconv"

	"cube/api"
	"cube/internal/lib/httpio"
)

func (h *handler) imageRoutes(service api.Images) []Route {
	return []Route{{
		Pattern: "GET /v1/images", summary: "List images",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "image.list",
		handler: listAll(h, service.ListImages),
	}, {
		Pattern: "POST /v1/images/uploads", summary: "Begin an image push",
		Capability: api.CapRun, Scope: ScopeFiltered, Action: "image.upload",
		signature: service.BeginImagePush,
		handler:   writeBody("", withoutMeta(beginImagePush(service))),
	}, {
		Pattern: "PUT /v1/images/uploads/{digest}", summary: "Upload part of a blob",
		Capability: api.CapRun, Scope: ScopeFiltered, Action: "image.upload",
		signature: service.UploadBlob, body: rawBody, query: "namespace size:integer offset:integer",
		handler: write(uploadBlob(service)),
	}, {
		Pattern: "POST /v1/images", summary: "Complete an image push",
		Capability: api.CapRun, Scope: ScopeFiltered, Action: "image.push",
		handler: writeBody("", withoutID(service.CommitImage)),
	}, {
		Pattern: "POST /v1/images/delete", summary: "Delete an image",
		Capability: api.CapRun, Scope: ScopeFiltered, Action: "image.delete",
		signature: service.DeleteImage,
		handler: writeBody("",
			func(ctx context.Context, _ string, in api.ImageRemoval, m api.WriteMeta) (struct{}, error) {
				return struct{}{}, service.DeleteImage(ctx, in, m)
			}),
	}}
}

func beginImagePush(service api.Images) func(context.Context, api.ImagePush) ([]api.BlobUpload, error) {
	return func(ctx context.Context, p api.ImagePush) ([]api.BlobUpload, error) {
		missing, err := service.BeginImagePush(ctx, p)
		return append([]api.BlobUpload{}, missing...), err // An empty list is encoded as [] rather than null.
	}
}

// uploadBlob reads a chunk from the raw request body, which may be compressed with gzip.
func uploadBlob(service api.Images) requestFunc[*api.BlobUpload] {
	return func(ctx context.Context, r *http.Request, _ api.WriteMeta) (*api.BlobUpload, error) {
		query := r.URL.Query()
		size, sizeErr := strconv.ParseInt(query.Get("size"), 10, 64)
		offset, offsetErr := strconv.ParseInt(cmp.Or(query.Get("offset"), "0"), 10, 64)
		if sizeErr != nil || offsetErr != nil {
			return nil, api.Errorf(api.CodeInvalid, "size and offset must be integers (in bytes)")
		}
		// Limit the compressed size too, because a gzip stream can be arbitrarily long without producing any output.
		chunk := io.LimitReader(r.Body, 2*api.MaxBlobChunk)
		switch encoding := r.Header.Get("Content-Encoding"); encoding {
		case "":
		case "gzip":
			chunk = &lazyGzipReader{compressed: chunk}
		default:
			return nil, api.Errorf(api.CodeInvalid, "unsupported Content-Encoding %.20q: use gzip or none", encoding)
		}
		at := api.BlobUpload{Blob: api.Blob{Digest: httpio.Param(r, "digest"), Size: size}, Offset: offset}
		return service.UploadBlob(ctx, query.Get("namespace"), at, chunk)
	}
}

// lazyGzipReader allocates its decompressor on the first read, so that uploads that wait for their turn have none.
type lazyGzipReader struct {
	compressed io.Reader
	plain      *gzip.Reader
}

func (r *lazyGzipReader) Read(p []byte) (int, error) {
	if r.plain == nil {
		plain, err := gzip.NewReader(r.compressed)
		if err != nil {
			return 0, api.Errorf(api.CodeInvalid, "the request body is not valid gzip: %w", err)
		}
		r.plain = plain
	}
	return r.plain.Read(p)
}
