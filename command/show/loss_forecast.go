package show

import (
	"cmp"
	"fmt"
	"strings"

	"cube/api"
	"cube/command/cli"
)

// LossForecast prints a section that says what would happen if a machine died. forecast is nil without a leader.
func LossForecast(s *cli.Session, forecast *api.LossForecast) {
	s.Section("If a machine dies")
	if forecast == nil {
		s.Print("Unknown without a leader.\n")
		return
	}
	width, column := cmp.Or(s.Width(), 80), 0
	for _, m := range forecast.Machines {
		column = max(column, len(m.Name)+2)
	}
	for _, m := range forecast.Machines {
		label := s.Style.Paint(lossColor(m.Outcome), fmt.Sprintf("%-*s", column, cli.Printable(m.Name)))
		for _, sentence := range m.Lines {
			for i, line := range cli.WrapAdvice(cli.Printable(sentence), width-column-2) {
				s.Print(label + strings.Repeat("  ", min(i, 1)) + line + "\n")
				label = strings.Repeat(" ", column)
			}
		}
	}
	for _, sentence := range forecast.Summary {
		s.Print(strings.Join(cli.WrapAdvice(cli.Printable(sentence), width), "\n") + "\n")
	}
}

func lossColor(o api.LossOutcome) string {
	switch o {
	case api.LossHarmless:
		return cli.Green
	case api.LossStuck:
		return cli.Red
	}
	return cli.Yellow
}
