package command

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"cube/api"
	"cube/api/brief"
)

func newImageList(m *Meta) *command {
	var read readFlags
	return &command{
		meta: m, name: "image list", max: 0, namespaced: true,
		synopsis: "List the images in the cluster",
		description: `
Lists the images stored on the servers and the jobs that use them. Images from a build block have no tag. Images can
share layers, so they may take up less space than the sum of their sizes.`,
		example: "$ cube image list",
		flags:   read.declare,
		run: readAndShow(&read, "listing images",
			func(ctx context.Context, s *session, c api.Cluster, _ []string) ([]*api.ImageView, error) {
				all, err := queryList(ctx, s, &read, c, api.CapRead, c.ListImages)
				return slices.DeleteFunc(all, func(i *api.ImageView) bool {
					return s.general.namespace != "" && i.Namespace != string(api.RootNamespace(s.general.namespace))
				}), err
			}, printImages),
	}
}

func printImages(s *session, f format, all []*api.ImageView) {
	if len(all) == 0 {
		s.print("No images. To add one: cube image push" + s.repeatNamespace() + " <image>\n")
		return
	}
	t := newTable("Image", "Digest", "Namespace", "Arch", "Size", "Pushed", "By", "Used By")
	t.noTruncate, t.optional = []string{"Image", "Digest"}, []string{"By", "Arch"}
	for _, i := range all {
		digest := api.ShortDigest(i.Digest())
		if f.verbose {
			digest = i.Digest()
		}
		size := api.FormatBytes(i.Size())
		if i.Incomplete {
			size += " (incomplete)"
		}
		t.add(cmp.Or(strings.Join(i.Tags, ", "), i.Name), digest, i.Namespace, i.Architecture, size, f.ago(i.PushedAt),
			i.PushedBy, brief.List(i.UsedBy, 5))
	}
	s.printTable(f, t)
	if slices.ContainsFunc(all, func(i *api.ImageView) bool { return i.Incomplete }) {
		s.print("\nSome images are missing layers on this server. If no other server has those layers, push the images again\n")
	}
}
