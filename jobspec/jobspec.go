// Package jobspec reads task files: HCL text in, api.Job out. See website/docs/task-file.md for the language.
//
// It does no I/O: the same text and variables always give the same jobs. Its cost is limited: even hostile text takes
// only a fraction of a second and a few dozen megabytes. Servers parse text that anyone with access can send, and a
// recursive parser can be made to overflow its stack, which ends the process.
package jobspec

import (
	_ "embed"
	"slices"

	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/hashicorp/hcl/v2/hclwrite"

	"cube/api"
)

const (
	maxFileName     = 1024    // bytes: the name is stored with the job
	maxStoredSource = 4 << 20 // total size of the text in the jobs of a file, because they share one Raft log entry
)

// File is the content of a task file.
type File struct {
	Jobs []*api.Job // canonical and valid, in the order of the file
}

// Parse reads a task file. vars contains the values of its variables as text. They are converted to the declared types.
// The file name is for messages and for the Source of the jobs, which contains the text and the variables that are not
// sensitive.
//
// An error is an *api.Error. Its code is CodeNotSupported if all faults are features that Cube does not support yet,
// otherwise CodeInvalid. Its message shows each fault with its position and the source line.
func Parse(src []byte, fileName string, vars map[string]string) (*File, error) {
	p := newParser(src, fileName, vars)
	file := &File{}
	if body := p.parse(); body != nil {
		file.Jobs = p.readFile(body)
	}
	if err := p.err(); err != nil {
		return nil, err
	}
	return file, nil
}

// Diagnostic is an error in a task file, with its position.
type Diagnostic struct {
	Line, Column int
	Text         string // one line, without the position
}

// Diagnostics lists the faults that Parse finds, in the order of the text. It is for programs that write task files;
// the error of Parse is for users.
func Diagnostics(src []byte, fileName string, vars map[string]string) []Diagnostic {
	p := newParser(src, fileName, vars)
	if body := p.parse(); body != nil {
		p.readFile(body)
	}
	var out []Diagnostic
	for _, one := range p.sorted() {
		out = append(out, Diagnostic{one.rng.Start.Line, one.rng.Start.Column,
			sanitize(api.Shorten(one.text, maxText))})
	}
	return out
}

// Syntax parses any HCL text, within the limits of a task file.
func Syntax(src []byte, fileName string) (*hclsyntax.Body, error) {
	p := newParser(src, fileName, nil)
	if body := p.parse(); body != nil {
		return body, nil
	}
	return nil, p.err()
}

// Declared returns the sorted names of the variables that a task file declares. It returns nil if the text is not valid
// HCL.
func Declared(src []byte) []string {
	body := newParser(src, "", nil).parse()
	if body == nil {
		return nil
	}
	var names []string
	for _, b := range body.Blocks {
		if b.Type == "variable" && len(b.Labels) == 1 {
			names = append(names, b.Labels[0])
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// IsNomad reports whether the text is a Nomad job. Unlike jobs in task files, these contain groups.
func IsNomad(src []byte) bool {
	body := newParser(src, "", nil).parse()
	return body != nil && slices.ContainsFunc(body.Blocks, func(b *hclsyntax.Block) bool {
		return b.Type == "job" && slices.ContainsFunc(b.Body.Blocks, func(inner *hclsyntax.Block) bool {
			return inner.Type == "group"
		})
	})
}

// Format formats a task file without changing its meaning. It rejects text that is not valid HCL, and does not check
// anything else.
func Format(src []byte, fileName string) ([]byte, error) {
	p := newParser(src, fileName, nil)
	if p.parse() == nil {
		return nil, p.err()
	}
	return hclwrite.Format(src), nil
}

//go:embed sample.hcl
var sample string

// Sample returns a commented task file to start from.
func Sample() []byte { return []byte(sample) }
