package command

import (
	"context"
	"fmt"
	"path"
	"strings"

	"github.com/posener/complete"

	"cube/command/cli"
	"cube/website"
)

func newDocs(m *cli.Meta) *cli.Command {
	return &cli.Command{
		Meta: m, Name: "docs", Args: "[page]", Max: 1, Offline: true,
		Predict:  func(*cli.Meta) complete.Predictor { return complete.PredictSet(website.PageNames()...) },
		Synopsis: "Print the documentation as Markdown",
		Description: `
Lists the pages of this version's documentation, or prints one. It needs no cluster and no network. You can name a page
as a link does, such as /docs/routes.md.

Every agent also serves the list at /llms.txt.`,
		Example: `
$ cube docs
$ cube docs task-file
$ cube docs coding-agents`,
		Run: func(_ context.Context, s *cli.Session, args []string) error {
			if len(args) == 0 {
				s.Print(website.Index())
				return nil
			}
			file, _, _ := strings.Cut(args[0], "#")
			name := strings.TrimSuffix(path.Base(file), ".md")
			if text, found := website.Markdown(name); found {
				s.Print(text)
				return nil
			}
			if near := cli.Nearest(name, website.PageNames()); near != "" {
				return fmt.Errorf("no page %.80q. %s", name, didYouMean("docs "+near))
			}
			return fmt.Errorf("no page %.80q. To list the pages, run 'cube docs'", name)
		},
	}
}
