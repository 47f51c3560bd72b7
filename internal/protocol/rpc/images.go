package rpc

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"

	"github.com/go-chi/chi/v5"

	"cube/api"
	"cube/api/rest"
	"cube/internal/lib/httpio"
)

// ImageRequest is sent by a node to download an image for one of its allocations.
type ImageRequest struct {
	Node       string // set by the server, from the node's certificate
	Allocation api.ID
	Image      string // the image's digest
	Index      uint64 // the latest index that the node has seen
}

// ImageSource lets nodes download images from the cluster's store. Its methods return CodeForbidden unless the
// allocation is on the node and uses the image, and CodeNotFound if the allocation has ended.
type ImageSource interface {
	ImageManifest(ctx context.Context, r ImageRequest) (*api.ImageManifest, error)
	// OpenImageBlob streams one of the image's blobs. The caller must verify the digest and close the stream.
	// OpenImageBlob returns CodeBusy if the server is already sending too many blobs, and CodeNotFound if no server has
	// the blob.
	OpenImageBlob(ctx context.Context, r ImageRequest, digest string) (io.ReadCloser, error)
}

// BlobSet is a list of blobs in one namespace.
type BlobSet struct {
	Namespace string
	Blobs     []api.Blob
}

// Eviction is a proposal to delete blobs, so that those of a push fit.
type Eviction struct {
	Push  BlobSet
	Freed map[string][]string // digests by namespace
}

// ImagePeer is the server-to-server API of the image store.
type ImagePeer interface {
	// OpenLocalBlob streams a blob from the server's own disk, or returns CodeNotFound.
	OpenLocalBlob(ctx context.Context, namespace, digest string) (io.ReadCloser, error)
	// ReplicateBlobs fetches any missing blobs from the other servers. When it returns nil, all blobs are on disk and
	// are protected from cleanup until the push has had time to finish.
	ReplicateBlobs(ctx context.Context, set BlobSet) error
	// CheckRoom returns CodeTooLarge if the push wouldn't fit after the eviction. It changes nothing.
	CheckRoom(ctx context.Context, e Eviction) error
	// LeaderIndex returns an index that includes every acknowledged write. Only the leader can handle this call.
	LeaderIndex(ctx context.Context) (uint64, error)
}

// Servers use these paths to serve images to nodes and to other servers. They are only available over sessions.
const (
	PathImageSource = "/v1/dispatch/images/"
	PathImagePeer   = "/v1/peer/images/"
)

// NewImageSourceHandler serves PathImageSource. Each request is made on behalf of the node that opened the session.
func NewImageSourceHandler(source ImageSource, sender senderFunc) http.Handler {
	request := func(r *http.Request, id api.ID) ImageRequest {
		_, node := sender(r.Context())
		index, _ := strconv.ParseUint(r.URL.Query().Get("index"), 10, 64) // a missing index means no waiting
		return ImageRequest{Node: node, Allocation: id, Image: httpio.Param(r, "image"), Index: index}
	}
	r := chi.NewRouter()
	r.Get(PathImageSource+"{id}/{image}", withAllocID(func(w http.ResponseWriter, r *http.Request, id api.ID) {
		manifest, err := source.ImageManifest(r.Context(), request(r, id))
		if err != nil {
			httpio.WriteError(w, err)
			return
		}
		httpio.WriteJSON(w, http.StatusOK, manifest)
	}))
	r.Get(PathImageSource+"{id}/{image}/{blob}", withAllocID(func(w http.ResponseWriter, r *http.Request, id api.ID) {
		stream, err := source.OpenImageBlob(r.Context(), request(r, id), httpio.Param(r, "blob"))
		serveBlob(w, stream, err)
	}))
	return httpio.ResetRouteContext(r)
}

// NewImagePeerHandler serves PathImagePeer to other servers.
func NewImagePeerHandler(p ImagePeer, sender senderFunc) http.Handler {
	r := chi.NewRouter()
	r.Get(PathImagePeer+"blobs/{namespace}/{blob}", func(w http.ResponseWriter, r *http.Request) {
		stream, err := p.OpenLocalBlob(r.Context(), httpio.Param(r, "namespace"), httpio.Param(r, "blob"))
		serveBlob(w, stream, err)
	})
	r.Post(PathImagePeer+"replicate", internalHandler(func(ctx context.Context, set *BlobSet) (*struct{}, error) {
		return &struct{}{}, p.ReplicateBlobs(ctx, *set)
	}))
	r.Post(PathImagePeer+"room", internalHandler(func(ctx context.Context, e *Eviction) (*struct{}, error) {
		return &struct{}{}, p.CheckRoom(ctx, *e)
	}))
	r.Post(PathImagePeer+"index", internalHandler(func(ctx context.Context, _ *struct{}) (*uint64, error) {
		index, err := p.LeaderIndex(ctx)
		return &index, err
	}))
	routes := httpio.ResetRouteContext(r)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if role, _ := sender(r.Context()); role != api.RoleServer {
			httpio.WriteError(w, api.Errorf(api.CodeForbidden, "only servers can copy images"))
			return
		}
		routes.ServeHTTP(w, r)
	})
}

func serveBlob(w http.ResponseWriter, stream io.ReadCloser, err error) {
	if err != nil {
		httpio.WriteError(w, err)
		return
	}
	defer stream.Close()
	w.Header().Set("Content-Type", "application/octet-stream")
	if _, err := io.CopyBuffer(struct{ io.Writer }{w}, stream, make([]byte, 128<<10)); err != nil {
		panic(http.ErrAbortHandler) // Abort the response so that the receiver knows the blob is incomplete.
	}
}

// imageTransfer is the client for both handlers.
type imageTransfer struct {
	internalClient
	client *rest.Client
}

// NewImageSource returns a client for the server at the other end of a node's session.
func NewImageSource(rt http.RoundTripper) ImageSource {
	return imageTransfer{newInternalClient(rt), rest.NewTransportClient(rt)}
}

// NewImagePeer returns a client for the remote end of a server-to-server session.
func NewImagePeer(rt http.RoundTripper) ImagePeer {
	return imageTransfer{newInternalClient(rt), rest.NewTransportClient(rt)}
}

func imagePath(r ImageRequest, suffix string) string {
	return fmt.Sprintf("%s%d/%s%s?index=%d", PathImageSource, r.Allocation, url.PathEscape(r.Image), suffix, r.Index)
}

func (t imageTransfer) ImageManifest(ctx context.Context, r ImageRequest) (*api.ImageManifest, error) {
	body, err := t.client.Download(ctx, imagePath(r, ""))
	if err != nil {
		return nil, err
	}
	defer body.Close()
	var manifest *api.ImageManifest
	if err := json.NewDecoder(body).Decode(&manifest); err != nil {
		return nil, fmt.Errorf("failed to read the response to GET %s from the server: %w", imagePath(r, ""), err)
	}
	return manifest, nil
}

func (t imageTransfer) OpenImageBlob(ctx context.Context, r ImageRequest, digest string) (io.ReadCloser, error) {
	return t.client.Download(ctx, imagePath(r, "/"+url.PathEscape(digest)))
}

func (t imageTransfer) OpenLocalBlob(ctx context.Context, namespace, digest string) (io.ReadCloser, error) {
	return t.client.Download(ctx, PathImagePeer+"blobs/"+url.PathEscape(namespace)+"/"+url.PathEscape(digest))
}

func (t imageTransfer) ReplicateBlobs(ctx context.Context, set BlobSet) error {
	_, err := call[BlobSet, struct{}](ctx, t.internalClient, PathImagePeer+"replicate", &set)
	return err
}

func (t imageTransfer) CheckRoom(ctx context.Context, e Eviction) error {
	_, err := call[Eviction, struct{}](ctx, t.internalClient, PathImagePeer+"room", &e)
	return err
}

func (t imageTransfer) LeaderIndex(ctx context.Context) (uint64, error) {
	index, err := call[struct{}, uint64](ctx, t.internalClient, PathImagePeer+"index", &struct{}{})
	if err != nil {
		return 0, err
	}
	return *index, nil
}
