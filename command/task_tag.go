package command

import (
	"context"
	"errors"
	"flag"
	"fmt"

	"cube/api"
)

func newTaskTag(m *Meta) *command {
	var remove bool
	return &command{
		meta: m, name: "task tag", args: "<name> <version> <tag>", min: 2, max: 3, predict: predictJobs,
		jobArg:   true,
		synopsis: "Tag a job version",
		description: `
Tags a job version, for example as stable. Tagged versions are kept, and you can use the tag with 'cube task revert'.
The version can be a number, an existing tag, 'previous' or 'current'. If the tag is already in use, it is moved to
this version. A job can have up to 10 tags.

To remove a tag, run: cube task tag -delete <name> <tag>`,
		example: `
$ cube task tag web current stable
$ cube task tag -delete web stable`,
		flags: func(f *flag.FlagSet) {
			f.BoolVar(&remove, "delete", false, "Remove the tag.")
		},
		run: func(ctx context.Context, s *session, args []string) error {
			request := api.TagRequest{Tag: args[len(args)-1], Remove: remove}
			switch {
			case remove && len(args) != 2:
				return errors.New("usage: cube task tag -delete <name> <tag>")
			case !remove && len(args) != 3:
				return errors.New("usage: cube task tag <name> <version> <tag>")
			case !remove:
				request.Version = args[1]
			}
			cluster, err := s.cluster()
			if err != nil {
				return err
			}
			job, err := write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.Job, error) {
				return cluster.TagVersion(ctx, args[0], request, w)
			})
			switch {
			case err != nil:
				return failed(err, "tagging %q", args[0])
			case remove:
				s.print(fmt.Sprintf("Removed tag %s from job %q version %d\n", request.Tag, job.Name, job.Version))
			default:
				s.print(fmt.Sprintf("Tagged job %q version %d as %s\n", job.Name, job.Version, request.Tag))
			}
			return nil
		},
	}
}
