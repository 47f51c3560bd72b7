package submit

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"strings"

	"cube/api"
	"cube/command/cli"
	"cube/internal/lib/ociarchive"
)

// PushImage pushes the image named by source. It reads an archive from standard input if source is "-".
func PushImage(ctx context.Context, s *cli.Session, cluster api.Cluster, source,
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
		stored = storedLayers(ctx, cluster, ImageNamespace(s))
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
	push := api.ImagePush{Namespace: ImageNamespace(s), Name: ref.Name, Tag: ref.Tag}
	push.ImageManifest, err = archive.Manifest(stored)
	if err != nil {
		return nil, ref, err
	}
	image, err = uploadImage(ctx, s, cluster, push, archive, false)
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

// ImageNamespace returns the namespace whose images a command works on.
func ImageNamespace(s *cli.Session) string { return cmp.Or(s.Flags.Namespace, api.DefaultNamespace) }

// withoutRegistry turns a name such as ghcr.io/acme/web:7 into acme/web:7.
func withoutRegistry(name string) string {
	name = api.CanonicalImage(name)
	host, rest, ok := strings.Cut(name, "/")
	if !ok {
		return name
	}
	if strings.ContainsAny(host, ".:") || host == "localhost" {
		return rest
	}
	return name
}
