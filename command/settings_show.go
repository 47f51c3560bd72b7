package command

import (
	"context"
	"fmt"
	"strings"

	"github.com/hashicorp/hcl/v2/hclwrite"

	"cube/api"
	"cube/command/cli"
)

func newSettingsShow(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	return &cli.Command{
		Meta: m, Name: "settings show", Synopsis: "Print the cluster's settings as a file",
		Description: `
Prints the settings that were applied last, as a file for 'cube settings apply'. Each credential is replaced by a
placeholder, which keeps the stored value when you apply the file.`,
		Example: "$ cube settings show > cluster.hcl",
		Flags:   read.DeclareData,
		Run: cli.ReadAndShow(&read, "reading the settings",
			func(ctx context.Context, _ *cli.Session, c api.Cluster, _ []string) (*api.Settings, error) {
				settings, _, err := c.Settings(ctx, api.Query{})
				return settings, err
			}, func(s *cli.Session, _ cli.Format, settings *api.Settings) { s.Print(formatSettings(settings)) }),
	}
}

func formatSettings(settings *api.Settings) string {
	var blocks []string
	for _, d := range api.DiffSettings(&api.Settings{}, settings) {
		blocks = append(blocks, formatSettingsBlock(d))
	}
	escapeTemplates := strings.NewReplacer("${", "$${", "%{", "%%{")
	text := escapeTemplates.Replace(strings.Join(blocks, "\n"))
	return string(hclwrite.Format([]byte(text)))
}

func formatSettingsBlock(d *api.Diff) string {
	var b strings.Builder
	b.WriteString(d.Block)
	if d.Name != "" {
		fmt.Fprintf(&b, " %q", d.Name)
	}
	b.WriteString(" {\n")
	for _, f := range d.Fields {
		fmt.Fprintf(&b, "%s = %s\n", f.Name, cli.Printable(f.New))
	}
	for _, inner := range d.Blocks {
		b.WriteString(formatSettingsBlock(inner))
	}
	b.WriteString("}\n")
	return b.String()
}
