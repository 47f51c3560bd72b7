package command

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"cube/api"
	"cube/api/brief"
	"cube/command/cli"
)

func newImageList(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	return &cli.Command{
		Meta: m, Name: "image list", Max: 0, Namespaced: true,
		Synopsis: "List the images in the cluster",
		Description: `
Lists the images stored on the servers and the jobs that use them. Images from a build block have no tag. Images can
share layers, so they may take up less space than the sum of their sizes.`,
		Example: "$ cube image list",
		Flags:   read.Declare,
		Run: cli.ReadAndShow(&read, "listing images",
			func(ctx context.Context, s *cli.Session, c api.Cluster, _ []string) ([]*api.ImageView, error) {
				all, err := cli.QueryList(ctx, s, &read, c, api.CapRead, c.ListImages)
				return slices.DeleteFunc(all, func(i *api.ImageView) bool {
					return s.Flags.Namespace != "" && i.Namespace != string(api.RootNamespace(s.Flags.Namespace))
				}), err
			}, printImages),
	}
}

func printImages(s *cli.Session, f cli.Format, all []*api.ImageView) {
	if len(all) == 0 {
		s.Print("No images. To add one: cube image push" + s.RepeatNamespace() + " <image>\n")
		return
	}
	t := cli.NewTable("Image", "Digest", "Namespace", "Arch", "Size", "Pushed", "By", "Used By")
	t.NoTruncate = []string{"Image", "Digest"}
	t.Optional = []string{"By", "Arch"}
	for _, i := range all {
		digest := api.ShortDigest(i.Digest())
		if f.Verbose {
			digest = i.Digest()
		}
		size := api.FormatBytes(i.Size())
		if i.Incomplete {
			size += " (incomplete)"
		}
		t.Add(cmp.Or(strings.Join(i.Tags, ", "), i.Name), digest, i.Namespace, i.Architecture, size, f.Ago(i.PushedAt),
			i.PushedBy, brief.List(i.UsedBy, 5))
	}
	s.PrintTable(f, t)
	if slices.ContainsFunc(all, func(i *api.ImageView) bool { return i.Incomplete }) {
		s.Print("\nSome images are missing layers on this server. If no other server has those layers, push the images again\n")
	}
}
