package command

import (
	"context"
	"flag"
	"fmt"

	"cube/api"
)

func newImagePush(m *Meta) *command {
	var name string
	var read readFlags
	return &command{
		meta: m, name: "image push", args: "<image>", min: 1, max: 1, namespaced: true, readsInput: true,
		synopsis: "Upload an image to the cluster",
		description: `
Uploads an image from the local Docker engine to the servers, so that tasks in the same namespace can run it as
cube.internal/<name>:<tag>. Layers that the servers already have are skipped. If the upload is interrupted, run the
command again to resume it.

Use - to read a Docker or OCI image archive from standard input. This doesn't require Docker.`,
		example: `
$ cube image push web:7
$ cube image push -name web:7 - < image.tar`,
		flags: func(f *flag.FlagSet) {
			f.StringVar(&name, "name", "", "Store the image as `name:tag`. Default: the same name, minus the registry.")
			read.declareData(f)
		},
		run: func(ctx context.Context, s *session, args []string) error {
			if err := read.check(); err != nil {
				return err
			}
			cluster, err := s.cluster()
			if err != nil {
				return err
			}
			image, ref, err := pushNamedImage(ctx, s, cluster, args[0], name)
			if err != nil {
				return failed(err, "pushing %q", args[0])
			}
			if done, err := read.emit(s, image); done {
				return err
			}
			s.print(fmt.Sprintf("Pushed %s (%s). To run it, set:\n\n    image = %q\n", ref.NameAndTag(),
				api.ShortDigest(image.Digest()), ref))
			return nil
		},
	}
}
