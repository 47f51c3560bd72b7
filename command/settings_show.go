package command

import (
	"context"
	"fmt"
	"strings"

	"github.com/hashicorp/hcl/v2/hclwrite"

	"cube/api"
)

func newSettingsShow(m *Meta) *command {
	var read readFlags
	return &command{
		meta: m, name: "settings show", synopsis: "Print the cluster's settings as a file",
		description: `
Prints the settings that were applied last, as a file for 'cube settings apply'. Each credential is replaced by a
placeholder, which keeps the stored value when you apply the file.`,
		example: "$ cube settings show > cluster.hcl",
		flags:   read.declareData,
		run: readAndShow(&read, "reading the settings",
			func(ctx context.Context, _ *session, c api.Cluster, _ []string) (*api.Settings, error) {
				settings, _, err := c.Settings(ctx, api.Query{})
				return settings, err
			}, func(s *session, _ format, settings *api.Settings) { s.print(formatSettings(settings)) }),
	}
}

func formatSettings(settings *api.Settings) string {
	var blocks []string
	for _, d := range api.DiffSettings(&api.Settings{}, settings) {
		blocks = append(blocks, formatSettingsBlock(d))
	}
	if len(blocks) == 0 {
		return "# All settings have their defaults.\n"
	}
	text := strings.NewReplacer("${", "$${", "%{", "%%{").Replace(strings.Join(blocks, "\n"))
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
		fmt.Fprintf(&b, "%s = %s\n", f.Name, printable(f.New))
	}
	for _, inner := range d.Blocks {
		b.WriteString(formatSettingsBlock(inner))
	}
	b.WriteString("}\n")
	return b.String()
}
