package command

import (
	"errors"
	"flag"
	"fmt"
	"strconv"
	"strings"
	"time"

	"cube/api"
)

// stringList is a flag that can be repeated.
type stringList []string

func (w *stringList) String() string { return strings.Join(*w, ",") }

// Set implements flag.Value.
func (w *stringList) Set(s string) error {
	if s == "" {
		return errors.New("must not be empty")
	}
	*w = append(*w, s)
	return nil
}

// keyValues is a repeatable key=value flag. If a key is given more than once, the last value wins.
type keyValues map[string]string

func (k keyValues) String() string { return "" }

// Set implements flag.Value.
func (k keyValues) Set(s string) error {
	key, value, ok := strings.Cut(s, "=")
	if !ok || key == "" {
		return errors.New("must be in the form name=value")
	}
	k[key] = value
	return nil
}

// slotFlag holds an instance's slot number, such as 2 for web[2], or -1 if unset.
type slotFlag int

// String implements flag.Value.
func (l *slotFlag) String() string { return "" }

// Set implements flag.Value.
func (l *slotFlag) Set(text string) error {
	n, err := strconv.Atoi(text)
	if err != nil || n < 0 || n >= api.MaxTaskInstances {
		return fmt.Errorf("must be between 0 and %d", api.MaxTaskInstances-1)
	}
	*l = slotFlag(n)
	return nil
}

// slotsFlag is a repeatable slotFlag.
type slotsFlag []int

// String implements flag.Value.
func (l *slotsFlag) String() string { return strings.Trim(fmt.Sprint([]int(*l)), "[]") }

// Set implements flag.Value.
func (l *slotsFlag) Set(text string) error {
	var one slotFlag
	if err := one.Set(text); err != nil {
		return err
	}
	*l = append(*l, int(one))
	return nil
}

// indexFlag holds an optional modify index. The index is nil if the flag is not set.
type indexFlag struct{ index *uint64 }

func (i *indexFlag) String() string { return "" }

// Set implements flag.Value.
func (i *indexFlag) Set(s string) error {
	n, err := strconv.ParseUint(s, 10, 64)
	if err != nil {
		return errors.New("must be a non-negative integer")
	}
	i.index = &n
	return nil
}

func (i *indexFlag) declareCheck(f *flag.FlagSet) {
	f.Var(i, "check-index",
		"Make the change only if the job's modify index still has this `value`. 'cube task plan' and 'cube task history' show the index. 0 means that the job must not exist yet.")
}

// defaultTimeout is how long to wait by default for a job that makes no progress.
const defaultTimeout = 5 * time.Minute

// timeoutFlag is the value of the -timeout flag.
type timeoutFlag struct {
	time.Duration
	// explicit is true if the user passed -timeout. Unlike the default, an explicit timeout also applies while
	// there is progress.
	explicit bool
}

// Set implements flag.Value.
func (p *timeoutFlag) Set(s string) error {
	d, err := time.ParseDuration(s)
	if err != nil || d <= 0 {
		return errors.New("must be a duration such as 90s or 10m")
	}
	p.Duration, p.explicit = d, true
	return nil
}

// timeoutVar defines the -timeout flag. The given note appears after the default value in the help text.
func timeoutVar(f *flag.FlagSet, p *timeoutFlag, note string) {
	p.Duration = defaultTimeout
	f.Var(p, "timeout", "Stop waiting after this `duration`, such as 90s or 10m. Default: 5m without progress"+note+".")
}

// lifetimeFlag is a positive duration that can also be given in days, such as 30d.
type lifetimeFlag time.Duration

func (l *lifetimeFlag) String() string { return "" }

func (l *lifetimeFlag) Set(text string) error {
	d, err := time.ParseDuration(text)
	if number, ok := strings.CutSuffix(text, "d"); ok {
		var days uint64
		days, err = strconv.ParseUint(number, 10, 16)
		d = time.Duration(days) * 24 * time.Hour
	}
	if err != nil || d <= 0 {
		return errors.New("must be a positive duration, such as 8h or 30d")
	}
	*l = lifetimeFlag(d)
	return nil
}

// nonEmpty keeps an unset shell variable from turning a flag off, which could deploy a branch to production.
func nonEmpty(to *string) func(string) error {
	return func(value string) error {
		*to = value
		if value == "" {
			return errors.New("the value must not be empty")
		}
		return nil
	}
}
