package command

import (
	"context"
	"errors"
	"flag"
	"fmt"

	"cube/api"
	"cube/command/cli"
)

func newTaskTag(m *cli.Meta) *cli.Command {
	var remove bool
	return &cli.Command{
		Meta: m, Name: "task tag", Args: "<name> <version> <tag>", Min: 2, Max: 3, Predict: cli.PredictJobs,
		JobArg: true, Scope: cli.WholeJob,
		Synopsis: "Tag a job version",
		Description: `
Tags a job version, for example as stable. Tagged versions are kept, and you can use the tag with 'cube task revert'.
The version can be a number, an existing tag, 'previous' or 'current'. If the tag is already in use, it is moved to
this version. A job can have up to 10 tags.

To remove a tag, run: cube task tag -delete <name> <tag>`,
		Example: `
$ cube task tag web current stable
$ cube task tag -delete web stable`,
		Flags: func(f *flag.FlagSet) {
			f.BoolVar(&remove, "delete", false, "Remove the tag.")
		},
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			request := api.TagRequest{Tag: args[len(args)-1], Remove: remove}
			switch {
			case remove && len(args) != 2:
				return errors.New("usage: cube task tag -delete <name> <tag>")
			case !remove && len(args) != 3:
				return errors.New("usage: cube task tag <name> <version> <tag>")
			case !remove:
				request.Version = args[1]
			}
			cluster, err := s.Cluster()
			if err != nil {
				return err
			}
			job, err := cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.Job, error) {
				return cluster.TagVersion(ctx, args[0], request, w)
			})
			switch {
			case err != nil:
				return cli.Failed(err, "tagging %q", args[0])
			case remove:
				s.Print(fmt.Sprintf("Removed tag %s from job %q version %d\n", request.Tag, job.Name, job.Version))
			default:
				s.Print(fmt.Sprintf("Tagged job %q version %d as %s\n", job.Name, job.Version, request.Tag))
			}
			return nil
		},
	}
}
