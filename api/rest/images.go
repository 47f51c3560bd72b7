package rest

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"cube/api"
)

// ListImages returns the images visible to the caller, sorted by namespace and then newest first.
func (c *Client) ListImages(ctx context.Context, q api.Query) ([]*api.ImageView, api.ReadMeta, error) {
	return get[[]*api.ImageView](ctx, c, "/v1/images", q)
}

// BeginImagePush returns the blobs that still have to be uploaded, or [api.CodeTooLarge] if the store doesn't have
// enough space for them.
func (c *Client) BeginImagePush(ctx context.Context, p api.ImagePush) ([]api.BlobUpload, error) {
	return post[[]api.BlobUpload](ctx, c, "/v1/images/uploads", p, api.WriteMeta{})
}

// UploadBlob appends up to [api.MaxBlobChunk] bytes to a blob and returns the new offset. Each chunk is stored
// atomically. UploadBlob returns [api.CodeConflict] if the offset is wrong. If the complete blob doesn't match its
// digest, UploadBlob discards the blob and returns [api.CodeInvalid]. It compresses the chunk for the transfer.
func (c *Client) UploadBlob(ctx context.Context, namespace string, at api.BlobUpload,
	chunk io.Reader) (*api.BlobUpload, error) {
	var body bytes.Buffer
	compressor, _ := gzip.NewWriterLevel(&body, gzip.BestSpeed) // only fails for an invalid level
	_, err := io.Copy(compressor, chunk)
	if err == nil {
		err = compressor.Close()
	}
	if err != nil {
		return nil, fmt.Errorf("failed to read layer %s: %w", api.ShortDigest(at.Digest), err)
	}
	query := url.Values{"namespace": {namespace}, "size": {fmt.Sprint(at.Size)}, "offset": {fmt.Sprint(at.Offset)}}
	header := http.Header{"Content-Type": {"application/octet-stream"}, "Content-Encoding": {"gzip"}}
	resp, err := c.send(ctx, http.MethodPut, expand("/v1/images/uploads/{digest}", at.Digest)+"?"+query.Encode(),
		header, &body)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(resp.Body).Decode(&at); err != nil {
		return nil, api.Errorf(api.CodeUnavailable, "failed to read the response from %s: %w", c.address, err)
	}
	return &at, nil
}

// CommitImage makes an image available to jobs once a majority of the servers have all of the image's blobs. It returns
// [api.CodeConflict] if a blob is missing. It is safe to commit the same image twice.
func (c *Client) CommitImage(ctx context.Context, p api.ImagePush, w api.WriteMeta) (*api.Image, error) {
	return post[*api.Image](ctx, c, "/v1/images", p, w)
}

// DeleteImage removes a tag and deletes the image if no other tags remain. It returns [api.CodeConflict] if this would
// delete an image that is still used by a retained job version.
func (c *Client) DeleteImage(ctx context.Context, r api.ImageRemoval, w api.WriteMeta) error {
	_, err := post[struct{}](ctx, c, "/v1/images/delete", r, w)
	return err
}
