package command

import (
	"errors"
	"strconv"
	"strings"
	"time"
)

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
