package command

import (
	"errors"
	"flag"
	"strings"

	"cube/api"
)

// declareConsent declares the flags with which a user answers the guard. Every write of the command carries them.
func (c *command) declareConsent(f *flag.FlagSet, consent *api.Consent) {
	if c.mayLoseData {
		f.Func("accept-loss", "`Name` of a volume or host path whose data this command may hide, split or discard. Without it, Cube refuses such a change and says what would be lost. Can be repeated.",
			appendNames(&consent.Loss))
	}
	if c.replacesCopy {
		f.Func("machine-is-off", "State that the machine of this `node` is switched off, so that nothing writes to the volume there. Needed if Cube can't reach the node. Can be repeated.", appendNames(&consent.Off))
	}
}

func acceptPublicVar(f *flag.FlagSet, ports *[]string) {
	f.Func("accept-public", "Well-known database `port`, such as 5432, that this command may open to other machines. Only needed for the run that opens it. Can be repeated.", appendNames(ports))
}

func appendNames(list *[]string) func(string) error {
	return func(value string) error {
		for name := range strings.SplitSeq(value, ",") {
			if name == "" || name[0] == '-' || name != printable(name) {
				return errors.New("give the name that Cube printed when it refused the command")
			}
			*list = append(*list, name)
		}
		return nil
	}
}

func noUndoVar(f *flag.FlagSet, noUndo *bool) {
	f.BoolVar(noUndo, "no-undo", false, "Delete the volume's current data for good, instead of keeping it for 5 days.")
}

func acceptHostAccessVar(f *flag.FlagSet, names *[]string) {
	f.Func("accept-host-access", "`Name` of a Compose project that may get new host access, or of a namespace that may get it although that locks others out. Only needed for the run that adds it. Can be repeated.", appendNames(names))
}
