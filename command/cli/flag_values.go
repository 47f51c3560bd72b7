package cli

import (
	"errors"
	"flag"
	"fmt"
	"strconv"
	"strings"
	"time"

	"cube/api"
	"cube/api/brief"
)

// StringList is a flag that can be repeated.
type StringList []string

// String implements flag.Value.
func (w *StringList) String() string { return strings.Join(*w, ",") }

// Set implements flag.Value.
func (w *StringList) Set(s string) error {
	if s == "" {
		return errors.New("must not be empty")
	}
	*w = append(*w, s)
	return nil
}

// KeyValues is a repeatable key=value flag. If a key is given more than once, the last value wins.
type KeyValues map[string]string

// String implements flag.Value.
func (k KeyValues) String() string { return "" }

// Set implements flag.Value.
func (k KeyValues) Set(s string) error {
	key, value, ok := strings.Cut(s, "=")
	if !ok || key == "" {
		return errors.New("must be in the form name=value")
	}
	k[key] = value
	return nil
}

// SlotFlag holds an instance's slot number, such as 2 for web[2], or -1 if unset.
type SlotFlag int

// String implements flag.Value.
func (l *SlotFlag) String() string { return "" }

// Set implements flag.Value.
func (l *SlotFlag) Set(text string) error {
	n, err := strconv.Atoi(text)
	if err != nil || n < 0 || n >= api.MaxTaskInstances {
		return fmt.Errorf("must be between 0 and %d", api.MaxTaskInstances-1)
	}
	*l = SlotFlag(n)
	return nil
}

// SlotsFlag is a repeatable SlotFlag.
type SlotsFlag []int

// String implements flag.Value.
func (l *SlotsFlag) String() string { return strings.Trim(fmt.Sprint([]int(*l)), "[]") }

// Set implements flag.Value.
func (l *SlotsFlag) Set(text string) error {
	var one SlotFlag
	if err := one.Set(text); err != nil {
		return err
	}
	*l = append(*l, int(one))
	return nil
}

// IndexFlag holds an optional modify index. The index is nil if the flag is not set.
type IndexFlag struct{ Index *uint64 }

// String implements flag.Value.
func (i *IndexFlag) String() string { return "" }

// Set implements flag.Value.
func (i *IndexFlag) Set(s string) error {
	n, err := strconv.ParseUint(s, 10, 64)
	if err != nil {
		return errors.New("must be a non-negative integer")
	}
	i.Index = &n
	return nil
}

// Declare declares -check-index.
func (i *IndexFlag) Declare(f *flag.FlagSet) {
	f.Var(i, "check-index",
		"Make the change only if the job's modify index still has this `value`. 'cube task plan' and 'cube task history' show the index. 0 means that the job must not exist yet.")
}

// defaultTimeout is how long to wait by default for a job that makes no progress.
const defaultTimeout = 5 * time.Minute

// TimeoutFlag is the value of the -timeout flag.
type TimeoutFlag struct {
	time.Duration
	// Explicit is true if the user passed -timeout. Unlike the default, an explicit timeout also applies while
	// there is progress.
	Explicit bool
}

// Set implements flag.Value.
func (p *TimeoutFlag) Set(s string) error {
	d, err := brief.ParseDuration(s)
	if err != nil || d <= 0 {
		return errors.New("must be a duration such as 90s or 10m")
	}
	p.Duration, p.Explicit = d, true
	return nil
}

// TimeoutVar defines the -timeout flag. The given note appears after the default value in the help text.
func TimeoutVar(f *flag.FlagSet, p *TimeoutFlag, note string) {
	p.Duration = defaultTimeout
	f.Var(p, "timeout", "Stop waiting after this `duration`, such as 90s or 10m. Default: 5m without progress"+note+".")
}

// DurationVar defines a flag for a duration. Unlike the method of flag.FlagSet, it accepts days.
func DurationVar(f *flag.FlagSet, p *time.Duration, name string, value time.Duration, usage string) {
	*p = value
	f.Func(name, usage, func(text string) error {
		d, err := brief.ParseDuration(text)
		if err != nil {
			return errors.New("must be a duration such as 90s, 10m or 2d")
		}
		*p = d
		return nil
	})
}

// LifetimeFlag is a positive duration.
type LifetimeFlag time.Duration

// String implements flag.Value.
func (l *LifetimeFlag) String() string { return "" }

// Set implements flag.Value.
func (l *LifetimeFlag) Set(text string) error {
	d, err := brief.ParseDuration(text)
	if err != nil || d <= 0 {
		return errors.New("must be a positive duration, such as 8h or 30d")
	}
	*l = LifetimeFlag(d)
	return nil
}

// NonEmpty returns a flag function that rejects an empty value. Otherwise, an unset shell variable would turn the flag
// off, and that could deploy a branch to production.
func NonEmpty(to *string) func(string) error {
	return func(value string) error {
		*to = value
		if value == "" {
			return errors.New("the value must not be empty")
		}
		return nil
	}
}
