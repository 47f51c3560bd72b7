package command

import (
	"context"
	"errors"
	"flag"
	"io"

	"cube/api"
	"cube/api/logmerge"
)

func newAllocLogs(m *Meta) *command {
	var o logFlags
	return &command{
		meta: m, name: "alloc logs", args: "<allocation>", min: 1, max: 1, predict: predictAllocations,
		synopsis: "Show an instance's logs",
		description: `
Shows an instance's logs, including the last 256 KiB from before each restart. To see logs for all instances of a
task, use 'cube task logs'.`,
		example: `
$ cube alloc logs -f 3afe8858
$ cube alloc logs -since 10m -timestamps 3afe8858
$ cube alloc logs -part proxy 3afe8858`,
		flags: func(f *flag.FlagSet) { o.declare(f) },
		run: func(ctx context.Context, s *session, args []string) error {
			request, err := o.request(s.Now())
			if err != nil {
				return err
			}
			cluster, err := s.cluster()
			if err != nil {
				return err
			}
			to := io.WriteCloser(nopCloser{s.Stdout})
			if s.isTerminal() {
				to = &logmerge.Splitter{OnLine: func(line []byte, _ int) error {
					_, err := io.WriteString(s.Stdout, printableColors(string(line))+"\n")
					return err
				}}
			}
			out := &logmerge.Follower{Source: cluster, ID: args[0], Name: args[0], Request: request, To: to,
				Notify: (&logPrinter{session: s}).Notify}
			if request.Follow {
				// Check that the allocation exists first. Otherwise, the log follower would retry forever.
				if _, _, err = cluster.Allocation(ctx, args[0], api.Query{}); err == nil {
					err = out.Follow(ctx)
				}
			} else {
				var streamErr error
				streamErr, err = out.Copy(ctx)
				err = errors.Join(streamErr, err)
			}
			// Ctrl-C is the normal way to stop following.
			if err := errors.Join(err, to.Close()); err != nil && ctx.Err() == nil {
				return failed(err, "reading logs for allocation %q", args[0])
			}
			return nil
		},
	}
}

type nopCloser struct{ io.Writer }

func (nopCloser) Close() error { return nil }
