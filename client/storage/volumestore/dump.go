package volumestore

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"cube/api"
	"cube/api/brief"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

// DumpFunc runs the backup command, like driver.Driver.Exec.
type DumpFunc func(ctx context.Context, stdout, stderr io.Writer) (code int, err error)

// Dump backs up the output of a command. redact removes secrets from what the command says about a failure.
func (b Backup) Dump(ctx context.Context, redact func(string) string, run DumpFunc) (*rpc.BackupResult, error) {
	summary, err := b.Repository.BackUpStream(ctx, func(ctx context.Context, w io.Writer) error {
		return dump(ctx, w, redact, run)
	}, b.pass(api.BackupCopying).Progress)
	return b.finishResult(&rpc.BackupResult{}, summary, err)
}

func dump(ctx context.Context, w io.Writer, redact func(string) string, run DumpFunc) error {
	stdout := &dumpBuffer{chunks: make(chan []byte, dumpChunks)}
	stderr := brief.Tail{Limit: maxDumpStderr}
	var copying sync.WaitGroup
	var copyErr error
	copying.Go(func() {
		for chunk := range stdout.chunks {
			if copyErr == nil {
				_, copyErr = w.Write(chunk)
			}
		}
	})
	chunked := bufio.NewWriterSize(stdout, dumpChunk)
	code, err := run(ctx, struct{ io.Writer }{chunked}, &stderr) // The struct hides all methods but Write.
	doubtful := stdout.size < stdout.doubtfulUntil
	_ = chunked.Flush() // never fails
	close(stdout.chunks)
	copying.Wait()
	var problem string
	err = cmp.Or(err, copyErr)
	switch {
	case err != nil:
		problem = "failed: " + err.Error()
	case code != 0:
		problem = fmt.Sprintf("failed with exit code %d", code)
	case stdout.size == 0:
		problem = "wrote nothing, so the dump is empty"
	case doubtful:
		return errors.New("the dump may be cut off, because the store stalled just as the backup command ended")
	default:
		return nil
	}
	if text := strings.TrimSpace(stderr.String()); text != "" {
		text = redact(text)
		lastLine := text[strings.LastIndexByte(text, '\n')+1:]
		problem += ": " + brief.Text(strings.TrimSpace(lastLine), maxDumpMessage)
	}
	return errors.New("the backup command " + model.SanitizeText(problem))
}

const (
	dumpChunk  = 32 << 10
	dumpChunks = 2048 // 64 MiB, which lasts two minutes at the slowest pace
	// dumpPace is the longest wait for a chunk, once more than dumpLead chunks are queued.
	dumpPace = 60 * time.Millisecond
	dumpLead = 256
	// engineBuffers is more than Docker and the kernel can hold of a command's output.
	engineBuffers = 2 << 20

	maxDumpMessage = 300
	maxDumpStderr  = 64 << 10
)

// dumpBuffer slows a command down without stopping it. Two seconds after a command has exited, Docker drops the output
// that is still in its pipes, and reports success.
type dumpBuffer struct {
	chunks        chan []byte
	size          int64
	doubtfulUntil int64 // output that ends before this size may have been dropped while the buffer was full
}

func (b *dumpBuffer) Write(p []byte) (int, error) {
	for chunk := range slices.Chunk(p, dumpChunk) {
		if len(b.chunks) == dumpChunks {
			b.doubtfulUntil = b.size + engineBuffers
			for len(b.chunks) > dumpLead { // One long wait leaves less in doubt than many short ones.
				time.Sleep(dumpPace)
			}
		}
		start := time.Now()
		for len(b.chunks) > dumpLead && time.Since(start) < dumpPace {
			time.Sleep(dumpPace / 10)
		}
		b.chunks <- bytes.Clone(chunk)
		b.size += int64(len(chunk))
	}
	return len(p), nil
}
