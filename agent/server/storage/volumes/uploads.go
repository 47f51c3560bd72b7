package volumes

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"cube/agent/server/core/loop"
	"cube/api"
	"cube/internal/lib/signal"
)

// uploadWait is how long an import and its upload wait for each other.
const uploadWait = time.Minute

// uploads passes the files of imports from their requests to the moveLoop. The servers store none of them.
type uploads struct {
	waiting sync.Map // *io.PipeReader by the ID of the move
}

// offer blocks until the move has read the archive, or has given up on it.
func (u *uploads) offer(move string, archive io.Reader) error {
	in, out := io.Pipe()
	if _, taken := u.waiting.LoadOrStore(move, in); taken {
		return api.Errorf(api.CodeConflict, "the import already has an upload")
	}
	expiry := time.AfterFunc(uploadWait, func() {
		if u.waiting.CompareAndDelete(move, in) {
			in.CloseWithError(errors.New("the node is not ready for it: stop the job, and try again"))
		}
	})
	defer expiry.Stop()
	defer u.waiting.CompareAndDelete(move, in)
	_, err := io.Copy(out, archive)
	out.CloseWithError(err)
	if err != nil && !errors.Is(err, io.ErrClosedPipe) { // If the move has given up, it says why.
		return api.Errorf(api.CodeUnavailable, "the upload failed: %w", err)
	}
	return nil
}

// take returns the archive for a move. The caller must close it.
func (u *uploads) take(ctx context.Context, move string) (io.ReadCloser, error) {
	ctx, cancel := context.WithTimeout(ctx, uploadWait)
	defer cancel()
	for {
		if in, ok := u.waiting.LoadAndDelete(move); ok {
			return in.(*io.PipeReader), nil
		}
		if !signal.Pause(ctx, loop.MigrationInterval) {
			return nil, api.Errorf(api.CodeConflict, "the files did not arrive")
		}
	}
}
