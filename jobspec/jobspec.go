// Package jobspec parses HCL task files into jobs. See website/docs/reference/task-file.md for the language.
//
// The package does no I/O, so the same input always produces the same jobs. Because servers parse untrusted input, the
// parser guards against stack overflows and bounds its resource use. Even a malicious file takes only a fraction of a
// second and a few dozen megabytes to parse.
package jobspec

import (
	_ "embed"
	"slices"
	"strings"

	"github.com/hashicorp/hcl/v2/gohcl"
	"github.com/hashicorp/hcl/v2/hclsyntax"

	"cube/api"
)

// File is a parsed task file.
type File struct {
	Jobs []*api.Job // Jobs holds the canonicalized and validated jobs, in source order.
}

// Parse parses a task file. vars holds variable values as strings, which are converted to their declared types.
// fileName is used in error messages and is stored in each job's Source, along with the text and the non-sensitive
// variables.
//
// Errors are of type *api.Error and list each problem with its position and source line. The code is CodeNotSupported
// if the only problems are unsupported features, and CodeInvalid otherwise.
func Parse(src []byte, fileName string, vars map[string]string) (*File, error) {
	return newParser(src, fileName, vars).parseFile(api.DefaultNamespace)
}

// ParseSubmission is like Parse for all of sub's task files. It places jobs in sub's namespace unless they specify
// their own, and lets each task file read the files that came with it.
func ParseSubmission(sub api.Submission) (*File, error) {
	all := &File{}
	origin := map[string]string{}
	var used usage
	for _, f := range sub.TaskFiles() {
		p := newParser([]byte(f.Source), f.FileName, f.Variables)
		p.read = readFrom(f.Files)
		p.usage = used
		file, err := p.parseFile(sub.Namespace)
		if err != nil {
			return nil, err
		}
		used = p.usage
		for _, j := range file.Jobs {
			if other, twice := origin[j.Name]; twice {
				return nil, api.Errorf(api.CodeInvalid, "%s: job %q is also defined in %s: rename or remove one",
					p.file, j.Name, other)
			}
			origin[j.Name] = p.file
		}
		all.Jobs = append(all.Jobs, file.Jobs...)
	}
	return all, nil
}

func (p *parser) parseFile(namespace string) (*File, error) {
	p.namespace = namespace
	file := &File{}
	if body := p.parse(); body != nil {
		file.Jobs = p.readFile(body)
	}
	if err := p.err(); err != nil {
		return nil, err
	}
	return file, nil
}

// Diagnostics returns all of a file's errors, in source order, whereas Parse only reports the first few. It is intended
// for programs that generate task files. It takes all other files to be empty.
func Diagnostics(src []byte, fileName string, vars map[string]string) []api.ErrorDetail {
	p := newParser(src, fileName, vars)
	p.read = readEmpty
	if body := p.parse(); body != nil {
		p.readFile(body)
	}
	var out []api.ErrorDetail
	for _, one := range p.sorted() {
		out = append(out, p.detail(one.rng, one.text))
	}
	return out
}

// Outline returns the valid jobs in a generated file. Like Diagnostics, it takes all other files to be empty.
func Outline(src []byte, fileName string, vars map[string]string) []*api.Job {
	p := newParser(src, fileName, vars)
	p.read = readEmpty
	if body := p.parse(); body != nil {
		return p.readFile(body)
	}
	return nil
}

// readEmpty is a ReadFunc that treats every file as empty. For a JSON file, it returns an empty object.
func readEmpty(name string) (string, error) {
	if strings.HasSuffix(name, ".json") {
		return "{}", nil
	}
	return "", nil
}

// Syntax parses arbitrary HCL, applying the same size and nesting limits as for task files.
func Syntax(src []byte, fileName string) (*hclsyntax.Body, error) {
	p := newParser(src, fileName, nil)
	if body := p.parse(); body != nil {
		return body, nil
	}
	return nil, p.err()
}

// IsNomad reports whether src looks like a Nomad job, that is, a job that contains a group block.
func IsNomad(src []byte) bool {
	body := newParser(src, "", nil).parse()
	return body != nil && slices.ContainsFunc(body.Blocks, func(b *hclsyntax.Block) bool {
		return b.Type == "job" && slices.ContainsFunc(b.Body.Blocks, func(inner *hclsyntax.Block) bool {
			return inner.Type == "group"
		})
	})
}

// IsSettings reports whether src has the blocks of api.Settings and no others. It doesn't check what is in them.
func IsSettings(src []byte) bool {
	body := newParser(src, "", nil).parse()
	schema, _ := gohcl.ImpliedBodySchema(api.Settings{})
	if body == nil || len(body.Blocks) == 0 {
		return false
	}
	_, diags := body.Content(schema)
	return !diags.HasErrors()
}

//go:embed task_init_example.hcl
var sample string

// Sample returns a commented example task file.
func Sample() []byte { return []byte(sample) }
