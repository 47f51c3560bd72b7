package show

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"cube/api"
	"cube/api/logmerge"
	"cube/command/cli"
)

const (
	// searchedLines is the number of log lines in which a program's error is looked for.
	searchedLines = 500
	// recentLines is the number of them that a job's status shows.
	recentLines = 5
	// recentTimeout is short because the job status output waits for those lines.
	recentTimeout = 3 * time.Second
)

// LastOutput holds the tail of an instance's stderr, or of its stdout if stderr is empty or only stdout has an error.
type LastOutput struct {
	Instance   string   // instance name, such as web[0]
	Allocation string   // allocation ID
	Part       string   `json:",omitempty"` // name of the failing sidecar or hook, if any
	Stream     string   `json:",omitempty"` // "stderr" or "stdout"; empty if there is no output
	Lines      []string `json:",omitempty"`
	Missing    string   `json:",omitempty"` // why the output could not be read

	searched []string // Lines, and those before them
}

// NewestFailing returns each task's newest failing instance, along with the number of other failing instances. Showing
// one per task is enough, because a task's instances usually fail for the same reason. The input must be sorted by task
// and slot, with each slot's current allocation first.
func NewestFailing(allocs []*api.Allocation, now time.Time) (shown []*api.Allocation, more int) {
	newest := map[string]*api.Allocation{} // keyed by task name
	for len(allocs) > 0 {
		end := slices.IndexFunc(allocs, func(a *api.Allocation) bool { return a.SlotKey() != allocs[0].SlotKey() })
		if end < 0 {
			end = len(allocs)
		}
		if a := failingInSlot(allocs[:end], now); a != nil {
			more++
			if old := newest[a.Task]; old == nil || old.CreateIndex < a.CreateIndex {
				newest[a.Task] = a
			}
		}
		allocs = allocs[end:]
	}
	for _, task := range cli.SortedKeys(newest)[:min(len(newest), tailInstances)] {
		shown = append(shown, newest[task])
	}
	return shown, more - len(shown)
}

// failingInSlot returns the slot's failing instance, or nil if no failing instance has logs. A failed instance counts
// as failing until its replacement is healthy. The slot's current instance must be listed first.
func failingInSlot(slot []*api.Allocation, now time.Time) *api.Allocation {
	// Check the newest version first. After a failed update, the old instance may still be healthy, but the user needs
	// to see the failed instance.
	slot = slices.SortedStableFunc(slices.Values(slot), func(a, b *api.Allocation) int {
		return cmp.Compare(b.JobVersion, a.JobVersion)
	})
	for i, a := range slot {
		newestOrFailed := i == 0 || a.Phase == api.PhaseFailed
		if newestOrFailed && a.Failing(now) && logmerge.MayHaveLogs(a, a.Part) {
			return a
		}
		healthy := a.Phase == api.PhaseRunning && a.Health == api.HealthHealthy
		if healthy || a.Phase == api.PhaseComplete {
			return nil
		}
	}
	return nil
}

// ReadLastOutputs concurrently fetches recent output from the given instances, with a per-instance timeout.
func ReadLastOutputs(ctx context.Context, cluster api.Cluster, allocs []*api.Allocation) []LastOutput {
	outputs := make([]LastOutput, len(allocs))
	var g errgroup.Group
	for i, a := range allocs {
		g.Go(func() error {
			outputs[i] = readLastOutput(ctx, cluster, a)
			return nil
		})
	}
	_ = g.Wait() // the functions never return errors
	return outputs
}

func readLastOutput(ctx context.Context, cluster api.Cluster, a *api.Allocation) LastOutput {
	ctx, cancel := context.WithTimeout(ctx, recentTimeout)
	defer cancel()
	w := LastOutput{Instance: a.Name, Allocation: a.ID, Part: a.Part}
	for _, stream := range []string{"stderr", "stdout"} {
		lines, err := tailOf(ctx, cluster, a.ID, api.LogRequest{Stream: stream, Tail: searchedLines, Part: w.Part})
		hasCause := len(likelyCauses(lines)) > 0
		if len(lines) > 0 && (w.Stream == "" || hasCause) {
			w.Stream, w.searched = stream, lines
			w.Lines = lines[max(0, len(lines)-recentLines):]
		}
		if err != nil && w.Stream == "" {
			w.Missing = err.Error()
		}
		if hasCause || err != nil {
			break
		}
	}
	return w
}

// LastOutputs prints what ReadLastOutputs has read. more is the number of failing instances left out.
func LastOutputs(s *cli.Session, outputs []LastOutput, more int) {
	for _, w := range outputs {
		title := "Last output from " + cli.Printable(w.Instance)
		if w.Part != "" {
			title = "Last output from " + w.Part + " of " + cli.Printable(w.Instance)
		}
		if w.Stream != "" {
			title += " (" + w.Stream + ")"
		}
		s.Section(title)
		s.Print(excerptText(w.searched, recentLines, w.Missing))
	}
	if more > 0 {
		s.Print("\n" + moreFailing(more) + "\n")
	}
}

// moreFailing returns a note saying how many failing instances were omitted.
func moreFailing(more int) string {
	if more == 1 {
		return "1 more instance is failing"
	}
	return fmt.Sprintf("%d more instances are failing", more)
}

const (
	// tailLines is the number of log lines shown for a failing instance. A short stack trace fits.
	tailLines = 16
	// tailInstances limits how many failing instances are shown. Most fail for the same reason.
	tailInstances = 3
	// tailTimeout allows for an engine that is busy restarting the instance. The failure is already on the screen, and
	// these lines usually explain it.
	tailTimeout = 30 * time.Second
	// tailBytes caps the number of bytes read, in case lines are very long.
	tailBytes = 4 << 20
)

// FailingInstances returns the failing instances that have written logs.
func FailingInstances(allocs []*api.Allocation, now time.Time) []*api.Allocation {
	var out []*api.Allocation
	for _, a := range allocs {
		if a.Failing(now) && logmerge.MayHaveLogs(a, a.Part) {
			out = append(out, a)
		}
	}
	return out
}

// Tails prints the most recent output of one instance of each task, or why it is unavailable. It
// returns what it has printed below the headings.
func Tails(ctx context.Context, s *cli.Session, cluster api.Cluster, allocs []*api.Allocation) []string {
	var firsts []*api.Allocation // The instances of a task usually fail for the same reason.
	for _, a := range allocs {
		sameTask := func(o *api.Allocation) bool { return o.Job == a.Job && o.Task == a.Task }
		if len(firsts) < tailInstances && !slices.ContainsFunc(firsts, sameTask) {
			firsts = append(firsts, a)
		}
	}
	more := len(allocs) - len(firsts)
	allocs = firsts
	tails := make([]string, len(allocs))
	var g errgroup.Group
	for i, a := range allocs {
		g.Go(func() error {
			tails[i] = ReadTail(ctx, cluster, a, 0)
			return nil
		})
	}
	_ = g.Wait() // the functions never return errors
	for i, a := range allocs {
		fmt.Fprintf(s.Stdout, "\n%s\n%s", s.Style.Heading("Last output from "+FailingName(a)), tails[i])
	}
	if more > 0 {
		fmt.Fprintf(s.Stdout, "\n%s\n", moreFailing(more))
	}
	return tails
}

// FailingName names an instance, or its sidecar or hook if that has failed.
func FailingName(a *api.Allocation) string {
	if a.Part != "" {
		return cli.Printable(a.Part + " of " + a.Name)
	}
	return cli.Printable(a.Name)
}

// ReadTail returns an excerpt of the last output of an instance, sidecar or hook, formatted for display. For run, see
// api.LogRequest.
func ReadTail(ctx context.Context, cluster api.Cluster, a *api.Allocation, run uint32) string {
	ctx, cancel := context.WithTimeout(ctx, tailTimeout)
	defer cancel()
	lines, err := tailOf(ctx, cluster, a.ID, api.LogRequest{Tail: searchedLines, Part: a.Part, Run: run})
	missing := ""
	if err != nil {
		missing = err.Error()
	}
	return excerptText(lines, tailLines, missing)
}

// tailOf reads the last r.Tail lines of an instance's log. On failure, it returns the lines read so far along with the
// error.
func tailOf(ctx context.Context, cluster api.Cluster, id string, r api.LogRequest) ([]string, error) {
	body, err := cluster.Logs(ctx, id, r)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	text, err := io.ReadAll(io.LimitReader(body, tailBytes))
	if len(text) == 0 {
		return nil, err
	}
	lines := strings.Split(strings.TrimRight(string(text), "\n"), "\n")
	for i, line := range lines {
		lines[i] = strings.TrimSuffix(line, "\r")
	}
	if len(lines) == 1 && lines[0] == "" {
		return nil, err
	}
	return lines[max(0, len(lines)-r.Tail):], err
}
