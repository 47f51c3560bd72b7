package command

import (
	"context"
	"errors"
	"io"

	"cube/api"
	"cube/api/logmerge"
	"cube/command/cli"
)

// allocationLogs prints one instance's logs without prefixes. It doesn't read the job, so the right to read that
// instance's logs is enough.
func allocationLogs(ctx context.Context, s *cli.Session, cluster api.Cluster, id string,
	request api.LogRequest) (err error) {
	to := io.WriteCloser(cli.NopCloser{Writer: s.Stdout})
	if s.IsTerminal() {
		to = &logmerge.Splitter{OnLine: func(line []byte, _ int) error {
			_, err := io.WriteString(s.Stdout, cli.PrintableColors(string(line))+"\n")
			return err
		}}
	}
	// Check that the allocation exists first. Otherwise, the log follower would retry forever.
	a, _, err := cluster.Allocation(ctx, id, api.Query{})
	if err != nil {
		return cli.Failed(err, "reading logs for allocation %q", id)
	}
	out := &logmerge.Follower{Source: cluster, ID: id, Name: id, Node: a.NodeName, Request: request, To: to,
		Notify: func(n logmerge.Notice) {
			n.Job = a.Job
			(&logPrinter{Session: s}).Notify(n)
		}}
	if request.Follow {
		err = out.Follow(ctx)
	} else {
		var streamErr error
		streamErr, err = out.Copy(ctx)
		err = errors.Join(streamErr, err)
	}
	// Ctrl-C is the normal way to stop following.
	if err := errors.Join(err, to.Close()); err != nil && ctx.Err() == nil {
		return cli.Failed(err, "reading logs for allocation %q", id)
	}
	return nil
}
