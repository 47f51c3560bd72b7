package imagestore

import (
	"cmp"
	"context"
	"io"
	"sync"
	"time"

	"cube/api"
	"cube/internal/lib/share"
	"cube/internal/lib/stall"
)

const (
	// MaxTransfers limits a server's concurrent uploads and downloads, so that Raft keeps a share of the disk and the
	// network.
	MaxTransfers = 8
	// maxTransfersEach prevents a single node or namespace from locking out the others.
	maxTransfersEach = 2
	// transferWait is how long a request waits for a transfer slot before it fails with api.CodeBusy.
	transferWait = 10 * time.Second
	// stallTimeout is the timeout for a download whose receiver has stopped reading.
	stallTimeout = time.Minute
)

// Transfers limits the number of concurrent transfers. The zero value is ready to use, and is safe for concurrent use.
type Transfers struct {
	slots share.Pool
}

// Begin acquires a transfer slot for the holder, or returns api.CodeBusy. The caller must call end at least once.
func (t *Transfers) Begin(ctx context.Context, holder string) (end func(), err error) {
	waiting, cancel := context.WithTimeout(ctx, transferWait)
	defer cancel()
	if t.slots.Wait(waiting, holder, share.Fixed(maxTransfersEach, MaxTransfers)) != nil {
		return nil, cmp.Or(ctx.Err(), error(api.Errorf(api.CodeBusy, "the server is busy with other image transfers")))
	}
	return sync.OnceFunc(func() { t.slots.Release(holder, 1) }), nil
}

// EndOnStall returns a wrapper around stream. When the wrapper is closed, or if no read completes for a minute, it
// closes the underlying stream and calls end.
func EndOnStall(stream io.ReadCloser, end func()) io.ReadCloser {
	ctx, cancel := stall.WithTimeout(context.Background(), stallTimeout, context.DeadlineExceeded)
	w := watchedStream{stall.Reader(ctx, stream), sync.OnceFunc(func() {
		cancel()
		stream.Close()
		end()
	})}
	context.AfterFunc(ctx, w.end)
	return w
}

type watchedStream struct {
	io.Reader
	end func()
}

func (w watchedStream) Close() error {
	w.end()
	return nil
}
