package command

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"cube/api"
	"cube/api/brief"
	"cube/api/wording"
	"cube/command/cli"
	"cube/command/show"
)

func newTaskHistory(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	var diff bool
	var version string
	return &cli.Command{
		Meta: m, Name: "task history", Args: "[name]", Max: 1, Predict: cli.PredictJobs,
		JobArg: true, Scope: cli.WholeJob, DefaultsToProject: true,
		Synopsis: "Show a job's version history",
		Description: `
Lists the versions of a job, newest first, with their tags, when and by whom they were submitted, and where they came
from. Cube keeps the last 10 versions, all versions that are still running, and all tagged versions. You can
revert to any of them, except those whose image or artifact was removed because the image store was full.

A Git commit is marked as dirty if there were uncommitted changes.

With -diff or -version, also shows the changes. Sensitive values are never shown.`,
		Example: `
$ cube task history web
$ cube task history -diff web
$ cube task history -version stable web`,
		Flags: func(f *flag.FlagSet) {
			read.Declare(f)
			f.BoolVar(&diff, "diff", false, "Show the changes in each version.")
			f.StringVar(&version, "version", "", "Show only this `version`: a number, a tag, 'previous' or 'current'.")
		},
		Run: cli.ReadAndShow(&read, "reading the history of %q",
			func(ctx context.Context, s *cli.Session, c api.Cluster, args []string) ([]*api.Revision, error) {
				return readHistory(ctx, s, c, &read, args[0], version)
			}, func(s *cli.Session, f cli.Format, history []*api.Revision) {
				printHistory(s, f, history, diff || version != "")
			}),
	}
}

// readHistory returns the given version of a job, or all versions if no version is given.
func readHistory(ctx context.Context, s *cli.Session, c api.Cluster, read *cli.ReadFlags,
	job, version string) ([]*api.Revision, error) {
	history, err := cli.Query(ctx, s, read,
		func(ctx context.Context, q api.Query) ([]*api.Revision, api.ReadMeta, error) {
			return c.JobHistory(ctx, job, q)
		})
	if err != nil || version == "" {
		return history, err
	}
	return findVersion(history, version)
}

// findVersion looks up a version by number, tag, "current" or "previous". It uses the same rules as the servers.
func findVersion(history []*api.Revision, text string) ([]*api.Revision, error) {
	at := -1
	switch text {
	case api.VersionCurrent:
		at = 0
	case api.VersionPrevious:
		at = slices.IndexFunc(history, func(r *api.Revision) bool {
			if r == history[0] {
				return false
			}
			// A restart repeats a version, so the previous version is the one before the original.
			current := history[0].Job
			return !current.IsRestart() || r.Job.Version < current.Restarted.Of
		})
	default:
		at = slices.IndexFunc(history, func(r *api.Revision) bool {
			return strconv.FormatUint(r.Job.Version, 10) == text || slices.Contains(r.Job.Tags, text)
		})
	}
	if at < 0 || at >= len(history) {
		var kept []string
		for _, r := range history {
			names := append([]string{strconv.FormatUint(r.Job.Version, 10)}, r.Job.Tags...)
			kept = append(kept, strings.Join(names, " "))
		}
		return nil, api.Errorf(api.CodeNotFound, "version %q not found. Available versions: %s", text,
			strings.Join(kept, ", "))
	}
	return history[at : at+1], nil
}

func printHistory(s *cli.Session, f cli.Format, history []*api.Revision, diffs bool) {
	columns := []string{"Version", "Submitted", "By", "Tags", "Modify Index", "Source"}
	if slices.ContainsFunc(history, func(r *api.Revision) bool { return commitText(r.Job) != "" }) {
		columns = append(columns, "Commit")
	}
	t := cli.NewTable(columns...)
	t.Optional = []string{"By", "Modify Index"}
	for _, r := range history {
		j := r.Job
		source := versionSource(f, j)
		if r.ImageRemoved {
			source = strings.TrimSuffix("no revert: image removed; "+source, "; ")
		}
		row := []string{strconv.FormatUint(j.Version, 10), f.Ago(j.SubmittedAt), j.SubmittedBy,
			strings.Join(j.Tags, ","), strconv.FormatUint(j.ModifyIndex, 10), source, commitText(j)}
		t.Add(row[:len(columns)]...)
	}
	s.PrintTable(f, t)
	if !diffs {
		return
	}
	for _, r := range history {
		s.Section(fmt.Sprintf("Version %d", r.Job.Version))
		switch {
		case r.Job.Version == 1:
			s.Print("first version\n")
		case r.Job.IsRestart():
			s.Print(fmt.Sprintf("%s%s, no other changes\n", wording.Reason(r.Job.Origin), byUser(r.Job.SubmittedBy)))
		case r.Diff == nil:
			s.Print("cannot compare: the previous version was deleted\n")
		case r.Diff.Kind == api.DiffNone:
			s.Print("no changes\n")
		default:
			show.Diff(s, r.Diff, 0, "")
		}
	}
}

// byUser returns " by <who>", or "" if the user is unknown.
func byUser(who string) string {
	if who == "" {
		return ""
	}
	return " by " + who
}

// versionSource describes where a version came from, and whether it was scaled, became stable or was stopped.
func versionSource(f cli.Format, j *api.Job) string {
	var parts []string
	if origin := wording.Reason(j.Provenance()); origin != "" {
		parts = append(parts, origin)
	}
	if sc := j.Scaled; sc != nil {
		parts = append(parts, fmt.Sprintf("scaled %s%s, %s", wording.Reason(sc.What), byUser(sc.By), f.Ago(sc.At)))
	}
	if j.Stable {
		parts = append(parts, "stable")
	}
	if j.Stopped {
		parts = append(parts, "stopped")
	}
	return strings.Join(parts, "; ")
}

// commitText describes the commit that a version came from. It is empty if there is none.
func commitText(j *api.Job) string {
	if j.Source == nil || j.Source.Commit == nil {
		return ""
	}
	c := j.Source.Commit
	text := fmt.Sprintf("%.7s", c.Hash)
	if c.Dirty {
		text += "-dirty"
	}
	return text + " " + brief.Text(c.Subject, 50)
}
