package command

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"regexp"
	"strings"

	"cube/api"
	"cube/internal/lib/ociarchive"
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

// pushNamedImage pushes the image named by source. It reads an archive from standard input if source is "-".
func pushNamedImage(ctx context.Context, s *session, cluster api.Cluster, source,
	name string) (image *api.Image, ref api.ImageRef, err error) {
	// Check the name first if possible, because exporting an image takes a while.
	if name != "" {
		ref, err = parsePushName(name)
	} else if isIDOrDigest(source) {
		err = errors.New("an image ID or digest has no name: use -name, such as -name web:7")
	}
	if err != nil {
		return nil, ref, err
	}
	var archive *ociarchive.Archive
	var stored []api.Blob
	if source == "-" { // An archive from standard input may be corrupt, so all of its layers are checked.
		archive, err = ociarchive.Read(s.Stdin)
	} else {
		stored = storedLayers(ctx, cluster, s.imageNamespace())
		archive, err = exportImage(ctx, s, source, notAmong(stored))
	}
	if err != nil {
		return nil, ref, err
	}
	defer archive.Close()
	if name == "" {
		if len(archive.Tags) != 1 {
			return nil, ref, errors.New("the image has no tag or multiple tags: use -name, such as -name web:7")
		}
		ref, err = parsePushName(withoutRegistry(archive.Tags[0]))
		if err != nil {
			return nil, ref, err
		}
	}
	push := api.ImagePush{Namespace: s.imageNamespace(), Name: ref.Name, Tag: ref.Tag}
	push.ImageManifest, err = archive.Manifest(stored)
	if err != nil {
		return nil, ref, err
	}
	image, err = pushImage(ctx, s, cluster, push, archive, false)
	return image, ref, err
}

// isIDOrDigest reports whether source is an image ID as 'docker images' prints it, or ends in a digest.
func isIDOrDigest(source string) bool {
	return regexp.MustCompile(`(^|sha256:)[0-9a-f]{12,64}$`).MatchString(source)
}

func parsePushName(name string) (api.ImageRef, error) {
	ref, err := api.ParseImageRef(name)
	if err == nil && ref.Digest != "" {
		err = errors.New("the name must not contain a digest: use a name such as web:7")
	}
	return ref, err
}

func (s *session) imageNamespace() string { return cmp.Or(s.general.namespace, api.DefaultNamespace) }

// withoutRegistry turns a name such as ghcr.io/acme/web:7 into acme/web:7.
func withoutRegistry(name string) string {
	name = api.CanonicalImage(name)
	if host, rest, ok := strings.Cut(name, "/"); ok && (strings.ContainsAny(host, ".:") || host == "localhost") {
		return rest
	}
	return name
}
