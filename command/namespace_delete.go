package command

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"strings"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/command/cli"
	"cube/command/show"
	"cube/command/submit"
	"cube/internal/lib/signal"
)

func newNamespaceDelete(m *cli.Meta) *cli.Command {
	var preview string
	var detach bool
	return &cli.Command{
		Meta: m, Name: "namespace delete", Args: "[preview]", Max: 1, Namespaced: true, Predict: cli.PredictNamespaces,
		Synopsis: "Delete a preview with its data",
		Description: `
Deletes a preview now, instead of 3 days after its last run. Its jobs, volumes and logs are gone for good. If one of its
nodes is down, Cube finishes when that is back. Name it by its namespace, or as you did for 'cube task run'.

Other namespaces can't be deleted. They end when you purge their jobs and remove their quota.`,
		Example: `
$ cube namespace delete review--42
$ cube namespace delete feature/login
$ cube namespace delete -namespace review -preview feature/login`,
		Flags: func(f *flag.FlagSet) {
			f.Func("preview", "The preview's `name` as you gave it to 'cube task run'. Its parent is -namespace, or the argument.",
				cli.NonEmpty(&preview))
			f.BoolVar(&detach, "detach", false, "Return immediately.")
		},
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			cluster, err := s.Cluster()
			if err != nil {
				return err
			}
			name, err := choosePreview(ctx, s, cluster, args, preview)
			if err != nil {
				return err
			}
			_, err = cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (struct{}, error) {
				return struct{}{}, cluster.DeletePreview(ctx, name, w)
			})
			switch {
			case api.CodeOf(err) == api.CodeNotFound: // It may have expired before its pull request was closed.
				s.Print(fmt.Sprintf("Nothing to delete: there is no preview %s\n", name))
			case err != nil:
				return cli.Failed(err, "deleting %q", name)
			case detach:
				s.Print(fmt.Sprintf("Cube is deleting preview %s\n", name))
			default:
				return awaitDeletion(ctx, s, cluster, name)
			}
			return nil
		},
	}
}

// choosePreview returns the namespace that the command line means.
func choosePreview(ctx context.Context, s *cli.Session, cluster api.Cluster, args []string,
	branch string) (string, error) {
	switch {
	case branch != "" && len(args) > 0:
		return submit.PreviewNamespace(args[0], branch)
	case branch != "":
		return submit.PreviewNamespace(s.Flags.Namespace, branch)
	case len(args) == 0:
		return "", errors.New("name the preview to delete: see 'cube namespace list'")
	}
	all, err := cli.Retry(ctx, s, cli.ServersAway, func() ([]*api.Namespace, error) {
		all, _, err := cluster.ListNamespaces(ctx, api.Query{})
		return all, err
	})
	if err != nil {
		return "", cli.Failed(err, "deleting %q", args[0])
	}
	return findPreview(all, s.Flags.Namespace, args[0])
}

// findPreview returns the namespace of a preview. name is that namespace, or the name that the preview was created
// with, which may have the parent as a prefix. selected is the selected namespace, or "".
func findPreview(all []*api.Namespace, selected, name string) (string, error) {
	var found []string
	exists := false
	for _, n := range all {
		exists = exists || n.Name == name
		parent, _ := api.SplitPreview(n.Name)
		made, _ := submit.PreviewNamespace(parent, name)
		inScope := selected == "" || selected == parent
		if made == n.Name && inScope {
			found = append(found, made)
		}
	}
	parent, branch := api.SplitPreview(name)
	switch {
	case exists && (branch != "" || len(found) == 0):
		return name, nil
	case exists && selected == "":
		return "", fmt.Errorf("namespace %s is not a preview: if you mean the preview, name it %s", name, found[0])
	case len(found) == 1:
		return found[0], nil
	case len(found) > 1:
		return "", fmt.Errorf("several previews were made as %.80q: name one of %s", name, show.SomeNames(found))
	case branch != "":
		return submit.PreviewNamespace(parent, branch)
	case selected != "":
		return submit.PreviewNamespace(selected, name)
	}
	return "", fmt.Errorf("%.80q is not a preview: see 'cube namespace list'", name)
}

func awaitDeletion(ctx context.Context, s *cli.Session, cluster api.Cluster, name string) error {
	const timeout = 10 * time.Minute // An instance may take minutes to stop.
	defer s.ShowWork(ctx, "deleting "+name)()
	start := s.Now()
	for s.Now().Sub(start) < timeout {
		if !signal.Pause(ctx, time.Second/2) {
			break
		}
		n, _, err := cluster.Namespace(ctx, name, api.Query{})
		switch {
		case api.CodeOf(err) == api.CodeNotFound, err == nil && !isBeingDeleted(n):
			s.Print(fmt.Sprintf("Deleted preview %s\n", name))
			return nil
		case err == nil && len(n.Preview.WaitsFor) > 0:
			s.Print(fmt.Sprintf("Preview %s is stopped. Cube deletes the rest when it can reach %s\n", name,
				cli.Printable(strings.Join(n.Preview.WaitsFor, ", "))))
			return nil
		case err != nil && !cli.ServersAway(err, 0):
			return cli.Failed(err, "deleting %q", name)
		}
	}
	s.Print(fmt.Sprintf("Cube goes on deleting the preview. To check, run 'cube namespace status %s'\n", name))
	return cli.ExitCode(cli.ExitNotPlaced)
}

func isBeingDeleted(n *api.Namespace) bool { return n.Preview != nil && n.Preview.Deleting }

// describePreview says when a preview ends.
func describePreview(s *cli.Session, p *api.PreviewStatus) string {
	why := ""
	if p.FullNode != "" {
		why = ", because " + wording.PreviewCrowdedOut(cli.Printable(p.FullNode))
	}
	switch {
	case len(p.WaitsFor) > 0:
		return "being deleted" + why + "; waits for " + show.SomeNames(p.WaitsFor)
	case p.Deleting:
		return "being deleted" + why
	case why != "":
		return "deleted" + why + "; run it again to bring it back"
	}
	return "expires in " + cli.Duration(max(0, p.Expires.Sub(s.Now())))
}

// whyPreviewIsEmpty returns a line if the selected namespace is a preview that Cube has deleted early, or else "".
func whyPreviewIsEmpty(ctx context.Context, s *cli.Session, cluster api.Cluster, q api.Query) string {
	name := s.Flags.Namespace
	if !api.IsPreview(name) {
		return ""
	}
	n, _, err := cluster.Namespace(ctx, name, q)
	if err != nil || n.Preview == nil || n.Preview.FullNode == "" {
		return ""
	}
	return fmt.Sprintf("No jobs: preview %s was %s\n", name, describePreview(s, n.Preview))
}
