package command

import (
	"fmt"
	"strings"

	"cube/api"
	"cube/api/wording"
)

// problemList collects the notes to print below a table. It maps each problem to the names of the affected rows.
type problemList map[string][]string

func (l problemList) add(name, problem string) {
	if problem != "" {
		l[problem] = append(l[problem], name)
	}
}

func (l problemList) print(s *session) {
	if len(l) > 0 {
		s.print("\n")
	}
	for _, problem := range sortedKeys(l) {
		s.print(printable(someNames(l[problem])+": "+problem) + "\n")
	}
}

func printProblems(s *session, problems []api.Problem, more int) {
	if len(problems) == 0 {
		return
	}
	s.section("Problems")
	for _, p := range problems {
		printProblem(s, &p)
	}
	if more > 0 {
		s.print("and " + countOf(more, "more problem") + ". To see all, run 'cube operator doctor -verbose'\n")
	}
}

func printProblem(s *session, p *api.Problem) {
	paint := yellow
	if p.Severity == api.SeverityError {
		paint = red
	}
	var notes []string
	if p.Planned {
		notes = append(notes, "planned")
	}
	if !p.Since.IsZero() {
		notes = append(notes, "began "+format{now: s.Now()}.ago(p.Since))
	}
	s.print(s.style.paint(paint, printable(p.Headline())))
	if len(notes) > 0 {
		s.print(s.style.paint(faint, " ("+strings.Join(notes, ", ")+")"))
	}
	s.print("\n")
	for _, line := range []string{p.Impact, p.Reason, p.Hint} {
		if line != "" {
			s.print("  " + printable(line) + "\n")
		}
	}
	if len(p.Consequences) > 0 {
		s.print("  Consequences:\n")
	}
	for _, c := range p.Consequences {
		s.print("  - " + printable(wording.Consequence(&c)) + "\n")
	}
	if p.MoreConsequences > 0 {
		s.print(fmt.Sprintf("  - and %d more\n", p.MoreConsequences))
	}
}
