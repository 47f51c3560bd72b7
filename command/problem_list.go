package command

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
