package command

import (
	"errors"
	"flag"
	"fmt"
	"strconv"
	"strings"
)

// reorder separates flags from positional arguments so that they can be interspersed. (Package flag stops parsing at
// the first non-flag argument.) Negative numbers, "-" (standard input) and everything after "--" are treated as
// positional. If a flag is unknown, rest holds the arguments before it.
func reorder(f *flag.FlagSet, args []string) (flags, rest []string, err error) {
	for i := 0; i < len(args); i++ {
		arg := args[i]
		if arg == "--" {
			return flags, append(rest, args[i+1:]...), nil
		}
		if len(arg) < 2 || arg[0] != '-' {
			rest = append(rest, arg)
			continue
		}
		name, _, hasValue := strings.Cut(strings.TrimPrefix(arg[1:], "-"), "=")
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
			return nil, nil, fmt.Errorf("flag -%s requires a value", name)
		}
		i++
		flags = append(flags, args[i])
	}
	return flags, rest, nil
}

func isBool(f *flag.Flag) bool {
	b, ok := f.Value.(interface{ IsBoolFlag() bool })
	return ok && b.IsBoolFlag()
}

func unknownFlag(f *flag.FlagSet, name string) error {
	if name == "previous" && f.Lookup("since") != nil { // as in 'kubectl logs'
		return errors.New("unknown flag -previous. To look further back, use -since, as in -since 1h")
	}
	if name == "tunnel" && f.Lookup("range") != nil {
		return errors.New("unknown flag -tunnel. Nodes use the tunnel whenever they can. If they can't reach each other, run 'cube operator doctor'")
	}
	var known []string
	f.VisitAll(func(f *flag.Flag) { known = append(known, f.Name) })
	if near := nearest(name, known); near != "" {
		return fmt.Errorf("unknown flag -%s. Did you mean -%s?", name, near)
	}
	return fmt.Errorf("unknown flag -%s", name)
}
