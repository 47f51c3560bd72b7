package command

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"

	"cube/api"
)

// targetFlags say what a submission consists of, what it is part of, and where its code comes from. 'task run' and
// 'task plan' share them.
type targetFlags struct {
	inputs             variableFlags
	pull               bool
	preview, from, set string
}

func (t *targetFlags) declare(f *flag.FlagSet) {
	t.inputs.declare(f)
	f.BoolVar(&t.pull, "pull", false, "Follow moved image tags even for tasks that have data, such as databases, and refresh the base images of builds. Fail if a registry doesn't answer.")
	f.Func("preview", "Run a copy with its own URL and data, under this `name`, such as a branch. It is deleted with its data 3 days after its last run.", nonEmpty(&t.preview))
	f.Func("from", "Promote the images that the same jobs run in this `namespace`, instead of building them.",
		nonEmpty(&t.from))
	f.Func("set", "`Name` by which a directory recognizes its jobs. Default: its Git repository and its path there.",
		nonEmpty(&t.set))
}

// Read reads a project to run or to plan. With -preview, the preview becomes the session's namespace.
func (t *targetFlags) Read(ctx context.Context, s *session, source sourceFile) (*Project, error) {
	if t.set != "" && !source.isTaskDirectory() {
		return nil, errors.New("-set needs a directory of task files")
	}
	if t.preview != "" {
		namespace, err := previewNamespace(s.general.namespace, t.preview)
		if err != nil {
			return nil, err
		}
		s.general.namespace = namespace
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
	mayHaveData := strings.Contains(sub.Source, "volume") || strings.Contains(sub.Source, "host_paths")
	switch {
	case p.compose != nil:
		sub.Directory = p.compose.origin.name()
	case sub.Set == "" && isFile(sub.FileName) && mayHaveData: // Asking Git takes time.
		sub.Directory = originOf(ctx, s, filepath.Dir(sub.FileName)).name()
	}
	sub.From = t.from
	sub.Set = cmp.Or(t.set, sub.Set)
	return p, nil
}

// Repeat reconstructs the flags, the namespace and the file for a suggested command, with a leading space.
func (t *targetFlags) Repeat(s *session, p *Project) string {
	flags := s.repeatNamespace()
	if parent, name := api.SplitPreview(s.general.namespace); name != "" {
		flags = " -namespace " + parent + " -preview " + name
	}
	if t.from != "" {
		flags += " -from " + shellQuote(t.from)
	}
	if t.set != "" {
		flags += " -set " + shellQuote(t.set)
	}
	flags += t.inputs.repeatFlags(p.Submission)
	if t.pull {
		flags += " -pull"
	}
	return flags + " " + shellQuote(p.source.path)
}

// previewNamespace returns the namespace for a preview's name, which may be that of any branch.
func previewNamespace(parent, branch string) (string, error) {
	const maxName = 32 // leaves half of a DNS label for the rest of a host
	if cmp.Or(parent, api.DefaultNamespace) == api.DefaultNamespace || api.IsPreview(parent) {
		return "", errors.New("-preview needs a namespace that allows previews, as in -namespace review")
	}
	name := strings.Join(strings.FieldsFunc(strings.ToLower(branch), func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < '0' || r > '9')
	}), "-")
	looksHashed := regexp.MustCompile(`-[0-9a-f]{12}$`).MatchString(name)
	if name != branch || len(name) > maxName || looksHashed { // Two branches must never share a database.
		name = fmt.Sprintf("%.*s-%.6x", maxName-13, cmp.Or(name, "branch"), sha256.Sum256([]byte(branch)))
	}
	namespace := api.PreviewNamespace(parent, name)
	return namespace, api.CheckNamespace(namespace)
}
