package command

import (
	"context"
	"fmt"

	"cube/api"
)

func newImageDelete(m *Meta) *command {
	return &command{
		meta: m, name: "image delete", args: "<image>", min: 1, max: 1, namespaced: true,
		synopsis: "Delete an image from the cluster",
		description: `
Deletes an image by its name and tag, or by a prefix of its digest. If you give a tag and the image has other tags, only
that tag is removed. An image cannot be deleted while any version of a job uses it.`,
		example: `
$ cube image delete web:7
$ cube image delete 3f2a9c1b07de`,
		run: func(ctx context.Context, s *session, args []string) error {
			cluster, err := s.cluster()
			if err != nil {
				return err
			}
			_, err = write(ctx, s, func(ctx context.Context, w api.WriteMeta) (struct{}, error) {
				r := api.ImageRemoval{Namespace: imageNamespace(s), Image: args[0]}
				return struct{}{}, cluster.DeleteImage(ctx, r, w)
			})
			if err != nil {
				return failed(err, "deleting image %q", args[0])
			}
			s.print(fmt.Sprintf("Deleted image %q\n", args[0]))
			return nil
		},
	}
}
