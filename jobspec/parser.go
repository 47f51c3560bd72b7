package jobspec

import (
	"fmt"
	"maps"
	"slices"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty/function"

	"cube/api"
	"cube/api/brief"
	"cube/api/textfile"
)

const (
	maxFileName = 1024 // in bytes; limited because the file name is stored with the job
	// maxStoredSource limits the combined size of the source stored with a request's jobs, because they must all fit
	// in one Raft log entry.
	maxStoredSource = 4 << 20
	// maxFileJobBytes limits the combined size of the jobs themselves, for the same reason.
	maxFileJobBytes = 4 * api.MaxJobBytes
)

// usage counts toward the limits that hold for all files of a request together.
type usage struct {
	work         int   // evaluation cost, see maxWork
	storedSource int   // see maxStoredSource
	jobBytes     int64 // see maxFileJobBytes
}

// parser holds the state for parsing a single file. It cannot be reused.
type parser struct {
	problems
	usage
	functions map[string]function.Function
	namespace string            // for jobs that don't specify one
	inputs    map[string]string // variable values provided by the user or by env files
	read      ReadFunc
	badFile   bool // a file that it refers to can't be read, or is invalid
	variables map[string]*variable
	locals    map[string]*local
	declared  bool                 // all variables and locals have been declared
	jobs      map[string]hcl.Range // where each job name is defined
	builds    map[*api.Job][]api.Build
	envFiles  map[*api.Job][]api.EnvFile
	claims    api.RouteClaimSet // routes and exposed ports of the jobs read so far
	patterns  int               // total compiled size of regular expressions, see api.MaxPatternSize
	// exhausted is set once a limit has been exceeded. No more expressions are evaluated after that.
	exhausted    bool
	collector    *keyCollector            // only set during collectKeys
	keyLocations map[string][]keyLocation // cached result of collectKeys
}

func newParser(src []byte, fileName string, vars map[string]string) *parser {
	p := &parser{
		problems:  problems{file: sanitize(brief.Text(fileName, maxFileName)), src: textfile.Decode(src)},
		inputs:    vars,
		read:      readFrom(nil),
		variables: map[string]*variable{},
		locals:    map[string]*local{},
		jobs:      map[string]hcl.Range{},
		builds:    map[*api.Job][]api.Build{},
		envFiles:  map[*api.Job][]api.EnvFile{},
	}
	p.functions = p.bindFunctions()
	return p
}

// parse returns the syntax tree, or nil if there is an error.
func (p *parser) parse() *hclsyntax.Body {
	if !p.checkLimits() {
		return nil
	}
	f, diags := hclsyntax.ParseConfig(p.src, p.file, hcl.InitialPos)
	if diags.HasErrors() {
		p.addHCL(diags)
		return nil
	}
	return f.Body.(*hclsyntax.Body)
}

// position formats the source position r for use in error messages.
func (p *parser) position(r hcl.Range) string {
	return fmt.Sprintf("%s:%d:%d", p.file, r.Start.Line, r.Start.Column)
}

// readVariables declares the variables and locals, so that expressions can be evaluated.
func (p *parser) readVariables(root *hclsyntax.Body) {
	for _, b := range root.Blocks {
		switch b.Type {
		case "variable":
			p.declareVariable(b)
		case "locals":
			if len(b.Labels) > 0 {
				p.addf(b.LabelRanges[0], "locals does not take a name: use locals { ... }")
			}
			p.declareLocals(b)
		}
	}
	p.declared = true
	p.readVariableFiles()
	p.setVariables()
}

// readFile reads the file's top-level blocks. Variables and locals are read before the jobs that use them.
func (p *parser) readFile(root *hclsyntax.Body) []*api.Job {
	file := &body{p: p, block: &hclsyntax.Block{Body: root}, title: "a task file"}
	file.blocks = []string{"task", "job", "variable", "locals"}
	file.finish()
	p.readVariables(root)
	if p.exhausted {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(p.locals)) {
		l := p.locals[name]
		p.local(l, l.attr.NameRange)
	}
	var jobs []*api.Job
	for _, b := range root.Blocks {
		if p.full() {
			break
		}
		var j *api.Job
		switch b.Type {
		case "task":
			j = p.readBareTask(b)
		case "job":
			j = p.readJob(b)
		default:
			continue
		}
		if j != nil {
			jobs = append(jobs, j)
		}
	}
	if len(jobs) == 0 && len(p.list) == 0 {
		p.addf(hcl.Range{Start: hcl.InitialPos},
			`the file defines no tasks; add one, such as task "web" { image = "..." }`)
	}
	source := p.source()
	kept := len(source.HCL)
	for _, text := range source.Variables {
		kept += len(text)
	}
	p.storedSource += kept * len(jobs)
	if p.storedSource > maxStoredSource {
		p.addf(hcl.Range{Start: hcl.InitialPos},
			"the file is too large for %d jobs, because each job stores a full copy; submit smaller files, or fewer at once", len(jobs))
	}
	p.checkTotalSize(jobs)
	for _, j := range jobs {
		j.Source = new(*source)
		j.Source.Builds = p.builds[j]
		j.Source.EnvFiles = p.envFiles[j]
	}
	return jobs
}

func (p *parser) checkTotalSize(jobs []*api.Job) {
	for _, j := range jobs {
		p.jobBytes += j.SpecSize() + api.StoredSize(p.envFiles[j])
	}
	if p.jobBytes > maxFileJobBytes {
		p.addf(hcl.Range{Start: hcl.InitialPos}, "the jobs take %s, but the limit is %s; submit fewer at once",
			api.FormatBytes(p.jobBytes), api.FormatBytes(maxFileJobBytes))
	}
}
