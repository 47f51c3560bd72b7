package command

import (
	"context"
	"flag"
	"fmt"
	"strings"
	"time"

	"cube/api"
	"cube/internal/lib/signal"
)

func newNamespaceDelete(m *Meta) *command {
	var preview string
	var detach bool
	return &command{
		meta: m, name: "namespace delete", args: "<namespace>", min: 1, max: 1, predict: predictNamespaces,
		synopsis: "Delete a preview with its data",
		description: `
Deletes a preview now, instead of 3 days after its last run. Its jobs, volumes and logs are gone for good. If one of its
nodes is down, Cube finishes when that is back.

Other namespaces can't be deleted. They end when you purge their jobs and remove their quota.`,
		example: `
$ cube namespace delete review--42
$ cube namespace delete -preview feature/login review`,
		flags: func(f *flag.FlagSet) {
			f.Func("preview", "The preview's `name` as you gave it to 'cube task run'. The argument is then its parent.",
				nonEmpty(&preview))
			f.BoolVar(&detach, "detach", false, "Return immediately.")
		},
		run: func(ctx context.Context, s *session, args []string) (err error) {
			name := args[0]
			if preview != "" {
				if name, err = previewNamespace(name, preview); err != nil {
					return err
				}
			}
			cluster, err := s.cluster()
			if err != nil {
				return err
			}
			_, err = write(ctx, s, func(ctx context.Context, w api.WriteMeta) (struct{}, error) {
				return struct{}{}, cluster.DeletePreview(ctx, name, w)
			})
			switch {
			case api.CodeOf(err) == api.CodeNotFound: // It may have expired before its pull request was closed.
				s.print(fmt.Sprintf("Nothing to delete: there is no preview %s\n", name))
			case err != nil:
				return failed(err, "deleting %q", name)
			case detach:
				s.print(fmt.Sprintf("Cube is deleting preview %s\n", name))
			default:
				return awaitDeletion(ctx, s, cluster, name)
			}
			return nil
		},
	}
}

func awaitDeletion(ctx context.Context, s *session, cluster api.Cluster, name string) error {
	const patience = 10 * time.Minute // An instance may take minutes to stop.
	defer s.showWork(ctx, "deleting "+name)()
	for start := s.Now(); s.Now().Sub(start) < patience && signal.Pause(ctx, time.Second/2); {
		switch n, _, err := cluster.Namespace(ctx, name, api.Query{}); {
		case api.CodeOf(err) == api.CodeNotFound, err == nil && (n.Preview == nil || !n.Preview.Deleting):
			s.print(fmt.Sprintf("Deleted preview %s\n", name))
			return nil
		case err == nil && len(n.Preview.WaitsFor) > 0:
			s.print(fmt.Sprintf("Preview %s is stopped. Cube deletes the rest when it can reach %s\n", name,
				printable(strings.Join(n.Preview.WaitsFor, ", "))))
			return nil
		case err != nil && !serversAway(err, 0):
			return failed(err, "deleting %q", name)
		}
	}
	s.print(fmt.Sprintf("Cube goes on deleting the preview. To check, run 'cube namespace status %s'\n", name))
	return exitCode(exitNotPlaced)
}

// describePreview says when a preview ends.
func describePreview(s *session, p *api.PreviewStatus) string {
	switch {
	case len(p.WaitsFor) > 0:
		return "being deleted; waits for " + someNames(p.WaitsFor)
	case p.Deleting:
		return "being deleted"
	}
	return "expires in " + duration(max(0, p.Expires.Sub(s.Now())))
}
