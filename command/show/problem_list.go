package show

import (
	"fmt"
	"strings"

	"cube/api"
	"cube/api/wording"
	"cube/command/cli"
)

// ProblemList collects the notes to print below a table. It maps each problem to the names of the affected rows.
type ProblemList map[string][]string

// Add records the problem of a row. An empty problem is ignored.
func (l ProblemList) Add(name, problem string) {
	if problem != "" {
		l[problem] = append(l[problem], name)
	}
}

// Print prints a line for each problem.
func (l ProblemList) Print(s *cli.Session) {
	if len(l) > 0 {
		s.Print("\n")
	}
	for _, problem := range cli.SortedKeys(l) {
		s.Print(cli.Printable(SomeNames(l[problem])+": "+problem) + "\n")
	}
}

// Problems prints a section with the given problems, if there are any. more is the number left out.
func Problems(s *cli.Session, problems []api.Problem, more int) {
	if len(problems) == 0 {
		return
	}
	s.Section("Problems")
	printProblems(s, problems, more)
}

// LeadingProblems is like Problems, for the top of a job's screen.
func LeadingProblems(s *cli.Session, problems []api.Problem, more int) {
	if len(problems) > 0 {
		printProblems(s, problems, more)
		s.Print("\n")
	}
}

func printProblems(s *cli.Session, problems []api.Problem, more int) {
	for _, p := range problems {
		printProblem(s, &p)
	}
	if more > 0 {
		s.Print("and " + cli.CountOf(more, "more problem") + ". To see all, run 'cube operator doctor -verbose'\n")
	}
}

func printProblem(s *cli.Session, p *api.Problem) {
	paint := cli.Yellow
	if p.Severity == api.SeverityError {
		paint = cli.Red
	}
	var notes []string
	if p.Planned {
		notes = append(notes, "planned")
	}
	if !p.Since.IsZero() {
		notes = append(notes, "began "+cli.Format{Now: s.Now()}.Ago(p.Since))
	}
	s.Print(s.Style.Paint(paint, cli.Printable(p.Headline())))
	if len(notes) > 0 {
		s.Print(s.Style.Paint(cli.Faint, " ("+strings.Join(notes, ", ")+")"))
	}
	s.Print("\n")
	for _, line := range []string{p.Impact, p.Reason, p.Hint} {
		if line != "" {
			s.PrintItem("  ", cli.Printable(line))
		}
	}
	if len(p.Consequences) > 0 {
		s.Print("  Consequences:\n")
	}
	for _, c := range p.Consequences {
		s.PrintItem("  - ", cli.Printable(wording.Consequence(&c)))
	}
	if p.MoreConsequences > 0 {
		s.Print(fmt.Sprintf("  - and %d more\n", p.MoreConsequences))
	}
}
