package command

import (
	"context"
	"flag"
	"fmt"

	"cube/api"
	"cube/command/cli"
	"cube/command/submit"
)

func newImagePush(m *cli.Meta) *cli.Command {
	var name string
	var read cli.ReadFlags
	return &cli.Command{
		Meta: m, Name: "image push", Args: "<image>", Min: 1, Max: 1, Namespaced: true, ReadsInput: true,
		Synopsis: "Upload an image to the cluster",
		Description: `
Uploads an image from the local Docker engine to the servers, so that tasks in the same namespace can run it as
cube.internal/<name>:<tag>. Layers that the servers already have are skipped. If the upload is interrupted, run the
command again to resume it.

Use - to read a Docker or OCI image archive from standard input. This doesn't require Docker.`,
		Example: `
$ cube image push web:7
$ cube image push -name web:7 - < image.tar`,
		Flags: func(f *flag.FlagSet) {
			f.StringVar(&name, "name", "", "Store the image as `name:tag`. Default: the same name, minus the registry.")
			read.DeclareData(f)
		},
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			if err := read.Check(); err != nil {
				return err
			}
			cluster, err := s.Cluster()
			if err != nil {
				return err
			}
			image, ref, err := submit.PushImage(ctx, s, cluster, args[0], name)
			if err != nil {
				return cli.Failed(err, "pushing %q", args[0])
			}
			if done, err := read.Emit(s, image); done {
				return err
			}
			s.Print(fmt.Sprintf("Pushed %s (%s). To run it, set:\n\n    image = %q\n", ref.NameAndTag(),
				api.ShortDigest(image.Digest()), ref))
			return nil
		},
	}
}
