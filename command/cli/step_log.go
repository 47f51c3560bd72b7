package cli

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"cube/internal/lib/signal"
)

// LogStep prints a line of progress to standard error, which keeps standard output free for JSON.
func (s *Session) LogStep(heading bool, format string, args ...any) {
	fmt.Fprintln(s.Stderr, Stamped(heading, ClockText(s.Now(), false), Printable(fmt.Sprintf(format, args...))))
}

// ClockText formats the timestamp at the start of a line.
func ClockText(now time.Time, verbose bool) string {
	if verbose {
		return now.Format(time.RFC3339)
	}
	return now.Format(time.TimeOnly)
}

// Stamped formats a line of progress with its time. A heading starts a new section.
func Stamped(heading bool, clock, text string) string {
	lead := "    "
	if heading {
		lead = "==> "
	}
	return lead + clock + " " + text
}

// LogRoutine is like LogStep, for a detail that only matters if something goes wrong. A brief session only shows it in
// passing, beside the current activity.
func (s *Session) LogRoutine(format string, args ...any) {
	switch {
	case !s.Brief:
		s.LogStep(false, format, args...)
	case s.activity != nil:
		s.activity.detail.Store(new(Printable(fmt.Sprintf(format, args...))))
	}
}

// activity is the line that a brief session shows on a terminal while it works.
type activity struct {
	detail atomic.Pointer[string]
}

// activityInterval is how often an activity is redrawn. Docker's lines come faster than anybody can read them.
const activityInterval = 200 * time.Millisecond

// Begin starts a step such as `Building "web"`, which lasts until end is called. Steps can't be nested.
//
// A session that isn't brief logs it. A brief one shows it on a terminal while it lasts. In a pipe, it only mentions
// the step if it is a milestone or takes long.
func (s *Session) Begin(ctx context.Context, step string, milestone bool) (end func()) {
	if s.Brief && s.Redraws() {
		return s.showActivity(ctx, Printable(step))
	}
	if milestone || !s.Brief {
		s.LogStep(true, "%s", step)
	}
	if !s.Brief {
		return func() {}
	}
	return s.ShowWork(ctx, Printable(strings.ToLower(step[:1])+step[1:]))
}

func (s *Session) showActivity(ctx context.Context, step string) (end func()) {
	live, began, a := s.StartLive(), s.Now(), &activity{}
	s.activity = a
	ctx, cancel := context.WithCancel(ctx)
	var drawing sync.WaitGroup
	drawing.Go(func() {
		for more := true; more; more = signal.Pause(ctx, activityInterval) {
			line := fmt.Sprintf("%s (%s)", s.Style.Heading(step), Duration(s.Now().Sub(began)))
			if detail := a.detail.Load(); detail != nil {
				line += " " + s.Style.Paint(Faint, *detail)
			}
			live.Show(line)
		}
	})
	return func() {
		cancel()
		drawing.Wait()
		live.Stop()
		s.activity = nil
	}
}
