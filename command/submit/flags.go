package submit

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"cube/api"
	"cube/command/cli"
)

// Flags say what a submission consists of, what it is part of, and where its code comes from. 'task run' and
// 'task plan' share them.
type Flags struct {
	inputs             Inputs
	pull               bool
	preview, from, set string
}

// Declare declares -pull, -preview, -from, -set and the flags of Inputs.
func (t *Flags) Declare(f *flag.FlagSet) {
	t.inputs.Declare(f)
	f.BoolVar(&t.pull, "pull", false, "Follow moved image tags even for tasks that have data, such as databases, and refresh the base images of builds. Fail if a registry doesn't answer.")
	f.Func("preview", "Run a copy with its own URL and data, under this `name`, such as a branch. It is deleted with its data 3 days after its last run.", cli.NonEmpty(&t.preview))
	f.Func("from", "Promote the images that the same jobs run in this `namespace`, instead of building them.",
		cli.NonEmpty(&t.from))
	f.Func("set", "`Name` by which a directory recognizes its jobs. Default: its Git repository and its path there.",
		cli.NonEmpty(&t.set))
}

// Read reads a project to run or to plan. With -preview, the preview becomes the session's namespace.
func (t *Flags) Read(ctx context.Context, s *cli.Session, source Source) (*Project, error) {
	if t.set != "" && !source.IsTaskDirectory() {
		return nil, errors.New("-set needs a directory of task files")
	}
	if t.preview != "" {
		namespace, err := PreviewNamespace(s.Flags.Namespace, t.preview)
		if err != nil {
			return nil, err
		}
		s.Flags.Namespace = namespace
	}
	t.inputs.forCluster = true
	p, err := Read(ctx, s, &t.inputs, source)
	if err != nil {
		return nil, err
	}
	p.pull = api.PullDefault
	if t.pull {
		p.pull = api.PullAll
	}
	sub := &p.Submission
	sub.Directory = sub.Set
	switch {
	case p.isCompose():
		sub.Directory = p.compose.origin.name()
	case sub.Set == "" && cli.IsFile(sub.FileName) && slices.ContainsFunc(p.Jobs, mountsData): // Asking Git takes time.
		sub.Directory = originOf(ctx, s, filepath.Dir(sub.FileName)).name()
	}
	sub.Repository = currentRepository(ctx, s, sub.FileName)
	sub.From = t.from
	sub.Set = cmp.Or(t.set, sub.Set)
	return p, nil
}

func mountsData(j *api.Job) bool {
	return slices.ContainsFunc(j.Tasks, func(t *api.Task) bool { return len(t.Mounts()) > 0 || t.KeepsData() })
}

// Repeat reconstructs the flags, the namespace and the file for a suggested command, with a leading space.
func (t *Flags) Repeat(s *cli.Session, p *Project) string {
	flags := s.RepeatNamespace()
	if parent, name := api.SplitPreview(s.Flags.Namespace); name != "" {
		flags = " -namespace " + parent + " -preview " + name
	}
	if t.from != "" {
		flags += " -from " + cli.ShellQuote(t.from)
	}
	if t.set != "" {
		flags += " -set " + cli.ShellQuote(t.set)
	}
	flags += t.inputs.repeatFlags(p.Submission)
	if t.pull {
		flags += " -pull"
	}
	return flags + " " + cli.ShellQuote(p.source.Path)
}

// PreviewNamespace returns the namespace for a preview's name, which may be that of any branch.
func PreviewNamespace(parent, branch string) (string, error) {
	const maxName = 32 // leaves half of a DNS label for the rest of a host
	if cmp.Or(parent, api.DefaultNamespace) == api.DefaultNamespace || api.IsPreview(parent) {
		return "", errors.New("-preview needs a namespace that allows previews, as in -namespace review")
	}
	isSeparator := func(r rune) bool { return (r < 'a' || r > 'z') && (r < '0' || r > '9') }
	words := strings.FieldsFunc(strings.ToLower(branch), isSeparator)
	name := strings.Join(words, "-")
	looksHashed := regexp.MustCompile(`-[0-9a-f]{12}$`).MatchString(name)
	if name != branch || len(name) > maxName || looksHashed { // Two branches must never share a database.
		const suffixLength = 13 // a hyphen and 12 hexadecimal digits
		name = fmt.Sprintf("%.*s-%.6x", maxName-suffixLength, cmp.Or(name, "branch"), sha256.Sum256([]byte(branch)))
	}
	namespace := api.PreviewNamespace(parent, name)
	return namespace, api.CheckNamespace(namespace)
}
