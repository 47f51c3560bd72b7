package client

import (
	"context"
	"io"

	"cube/api"
	"cube/client/driver"
	"cube/internal/lib/signal"
	"cube/internal/protocol/rpc"
)

// imageSource lets a driver download an allocation's images from whichever server the node is connected to. It
// implements driver.ImageSource.
type imageSource struct {
	c          *Client
	allocation api.ID
	progress   driver.Progress
}

func (s imageSource) Manifest(ctx context.Context, image string) (*api.ImageManifest, error) {
	return awaitImage(ctx, s, image, func(conn Conn, r rpc.ImageRequest) (*api.ImageManifest, error) {
		return conn.ImageManifest(ctx, r)
	})
}

func (s imageSource) OpenBlob(ctx context.Context, image, digest string) (io.ReadCloser, error) {
	return awaitImage(ctx, s, image, func(conn Conn, r rpc.ImageRequest) (io.ReadCloser, error) {
		return conn.OpenImageBlob(ctx, r, digest)
	})
}

// awaitImage retries a request until a server is able to handle it, so that a busy or unreachable server doesn't use up
// the instance's restart attempts.
func awaitImage[T any](ctx context.Context, s imageSource, image string,
	request func(Conn, rpc.ImageRequest) (T, error)) (answer T, err error) {
	for failures := 0; ; failures++ {
		err = errNotConnected
		if conn, ok := s.c.Current(); ok {
			l := s.c.link
			l.mu.Lock()
			r := rpc.ImageRequest{Allocation: s.allocation, Image: image, Index: max(l.cluster.Index, l.pollIndex)}
			l.mu.Unlock()
			answer, err = request(conn, r)
			if !isTemporary(err) {
				return answer, err
			}
		}
		s.progress("waiting for the image: " + err.Error())
		if !signal.Pause(ctx, retryDelay(failures)) {
			return answer, ctx.Err()
		}
	}
}
