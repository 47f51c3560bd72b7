package link

import (
	"context"
	"io"

	"cube/api"
	"cube/client/driver"
	"cube/internal/lib/signal"
	"cube/internal/protocol/rpc"
)

// ImageSource lets a driver download an allocation's images from whichever server the node is connected to.
func (l *Link) ImageSource(allocation api.ID, progress driver.Progress) driver.ImageSource {
	return imageSource{l, allocation, progress}
}

type imageSource struct {
	link       *Link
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
		l := s.link
		if conn, ok := l.Current(); ok {
			l.mu.Lock()
			r := rpc.ImageRequest{Allocation: s.allocation, Image: image, Index: max(l.cluster.Index, l.pollIndex)}
			l.mu.Unlock()
			answer, err = request(conn, r)
			if !isTemporary(err) {
				return answer, err
			}
		}
		s.progress("waiting for the image: " + err.Error())
		if !signal.Pause(ctx, RetryDelay(failures)) {
			return answer, ctx.Err()
		}
	}
}
