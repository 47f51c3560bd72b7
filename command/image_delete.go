package command

import (
	"context"
	"fmt"

	"cube/api"
	"cube/command/cli"
	"cube/command/submit"
)

func newImageDelete(m *cli.Meta) *cli.Command {
	return &cli.Command{
		Meta: m, Name: "image delete", Args: "<image>", Min: 1, Max: 1, Namespaced: true,
		Synopsis: "Delete an image from the cluster",
		Description: `
Deletes an image by its name and tag, or by a prefix of its digest. If you give a tag and the image has other tags, only
that tag is removed. An image cannot be deleted while any version of a job uses it.`,
		Example: `
$ cube image delete web:7
$ cube image delete 3f2a9c1b07de`,
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			cluster, err := s.Cluster()
			if err != nil {
				return err
			}
			_, err = cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (struct{}, error) {
				r := api.ImageRemoval{Namespace: submit.ImageNamespace(s), Image: args[0]}
				return struct{}{}, cluster.DeleteImage(ctx, r, w)
			})
			if err != nil {
				return cli.Failed(err, "deleting image %q", args[0])
			}
			s.Print(fmt.Sprintf("Deleted image %q\n", args[0]))
			return nil
		},
	}
}
