package command

import (
	"context"

	"golang.org/x/sync/errgroup"

	"cube/api"
	"cube/command/cli"
)

// readProblemsAsync fetches a part of the cluster's list of problems in the background, unless the command prints data.
// It returns a function that waits for the result. If there is none, that function warns.
func readProblemsAsync(ctx context.Context, s *cli.Session, cluster api.Cluster, read *cli.ReadFlags,
	f api.ProblemFilter) func() *api.ProblemList {
	if read.PrintsData() {
		return func() *api.ProblemList { return &api.ProblemList{} }
	}
	var list *api.ProblemList
	var g errgroup.Group
	readOnce := func(stale bool) (err error) {
		ctx, cancel := context.WithTimeout(ctx, problemsWait)
		defer cancel()
		list, _, err = cluster.Problems(ctx, f, api.Query{Stale: stale})
		return err
	}
	g.Go(func() error {
		err := readOnce(read.Stale)
		if cli.LeaderUnavailable(err) && !read.Stale {
			return readOnce(true)
		}
		return err
	})
	return func() *api.ProblemList {
		if err := g.Wait(); err != nil {
			s.WarnIfUnknown("the problems", err)
			return &api.ProblemList{}
		}
		return list
	}
}
