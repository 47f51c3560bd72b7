package cli

import (
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/agext/levenshtein"
)

// reorder separates flags from positional arguments so that they can be interspersed. (Package flag stops parsing at
// the first non-flag argument.) Negative numbers, "-" (standard input) and everything after "--" are treated as
// positional. With takesCommand, so is everything from the second positional argument on. After an unknown flag,
// rest has the arguments before it.
func reorder(f *flag.FlagSet, args []string, takesCommand bool) (flags, rest []string, err error) {
	for i := 0; i < len(args); i++ {
		arg := args[i]
		if arg == "--" {
			return flags, append(rest, args[i+1:]...), nil
		}
		if len(arg) < 2 || arg[0] != '-' {
			if takesCommand && len(rest) == 1 {
				return flags, append(rest, args[i:]...), checkNoTarget(args[i:])
			}
			rest = append(rest, arg)
			continue
		}
		name, hasValue := flagName(arg)
		known := f.Lookup(name)
		if known == nil {
			if _, err := strconv.Atoi(name); err == nil { // a negative number
				rest = append(rest, arg)
				continue
			}
			return nil, rest, unknownFlag(f, name)
		}
		flags = append(flags, arg)
		if hasValue || isBool(known) {
			continue
		}
		if i+1 == len(args) {
			return nil, nil, &flagError{name: name, problem: "flag -" + name + " requires a value"}
		}
		i++
		flags = append(flags, args[i])
	}
	return flags, rest, nil
}

// setFlags parses the flags that reorder has returned. It takes one at a time, to know which one is refused.
func setFlags(f *flag.FlagSet, flags []string) error {
	for len(flags) > 0 {
		name, hasValue := flagName(flags[0])
		n := 2
		if hasValue || isBool(f.Lookup(name)) {
			n = 1
		}
		if err := f.Parse(flags[:n]); err != nil {
			return &flagError{name: name, problem: err.Error()}
		}
		flags = flags[n:]
	}
	return nil
}

// flagName returns the name in -name, --name or -name=value.
func flagName(arg string) (name string, hasValue bool) {
	name, _, hasValue = strings.Cut(strings.TrimPrefix(arg[1:], "-"), "=")
	return name, hasValue
}

// flagError is a flag that is unknown, or lacks a valid value.
type flagError struct {
	name    string
	problem string
	nearest string // a known flag with a similar name, or ""
}

func (e *flagError) Error() string { return e.problem }

// checkNoTarget checks a command that the user has typed without -- in front. It refuses flags such as -namespace,
// because the user may have meant them for Cube, to choose where the command runs.
func checkNoTarget(command []string) error {
	for _, arg := range command {
		flag, _, _ := strings.Cut(arg, "=")
		name := strings.TrimLeft(flag, "-")
		if name != flag && slices.Contains([]string{"address", "namespace", "instance", "part", "fresh"}, name) {
			return fmt.Errorf("put %s before the command if it is for Cube, or else put -- before %s", flag, command[0])
		}
	}
	return nil
}

func isBool(f *flag.Flag) bool {
	b, ok := f.Value.(interface{ IsBoolFlag() bool })
	return ok && b.IsBoolFlag()
}

func unknownFlag(f *flag.FlagSet, name string) error {
	e := &flagError{name: name, problem: "unknown flag -" + name}
	if len(name) > 1 { // One letter is similar to every other.
		var known []string
		f.VisitAll(func(f *flag.Flag) { known = append(known, f.Name) })
		e.nearest = Nearest(name, known)
	}
	return e
}

// Nearest returns the candidate most similar to the given word, or "" if there is no close match.
func Nearest(word string, candidates []string) string {
	best := ""
	bestDistance := len(word)/3 + 2 // Allow one typo, plus one for every three letters.
	for _, c := range candidates {
		if d := levenshtein.Distance(word, c, nil); d < bestDistance {
			best, bestDistance = c, d
		}
	}
	return best
}
