package cli

import (
	"errors"
	"flag"
	"strings"

	"cube/api"
)

// declareConsent declares -accept-loss and -machine-is-off. The command sends their values with every write.
func (c *Command) declareConsent(f *flag.FlagSet, consent *api.Consent) {
	if c.MayLoseData {
		f.Func("accept-loss", "`Name` of a volume or host path whose data this command may hide, split or discard. Without it, Cube refuses such a change and says what would be lost. Can be repeated.",
			AppendNames(&consent.Loss))
	}
	if c.ReplacesCopy {
		f.Func("machine-is-off", "State that the machine of this `node` is switched off, so that nothing writes to the volume there. Needed if Cube can't reach the node. Can be repeated.", AppendNames(&consent.Off))
	}
}

// AcceptPublicVar declares -accept-public.
func AcceptPublicVar(f *flag.FlagSet, ports *[]string) {
	f.Func("accept-public", "Database `port`, such as 5432, that this command may open to other machines. Only needed for the run that opens it. Can be repeated.", AppendNames(ports))
}

// AppendNames returns a flag function that adds comma-separated names, as a refusal prints them, to list.
func AppendNames(list *[]string) func(string) error {
	return func(value string) error {
		for name := range strings.SplitSeq(value, ",") {
			if name == "" || name[0] == '-' || name != Printable(name) {
				return errors.New("give the name that Cube printed when it refused the command")
			}
			*list = append(*list, name)
		}
		return nil
	}
}

// NoUndoVar declares -no-undo.
func NoUndoVar(f *flag.FlagSet, noUndo *bool) {
	f.BoolVar(noUndo, "no-undo", false, "Delete the volume's current data for good, instead of keeping it for 5 days.")
}

// AcceptHostAccessVar declares -accept-host-access.
func AcceptHostAccessVar(f *flag.FlagSet, names *[]string) {
	f.Func("accept-host-access", "`Name` of a Compose project that may get new host access, or of a namespace that may get it although that locks others out. Only needed for the run that adds it. Can be repeated.", AppendNames(names))
}
