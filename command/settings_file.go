package command

import (
	"errors"
	"flag"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/gohcl"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/function"

	"cube/api"
	"cube/command/cli"
	"cube/command/project"
	"cube/jobspec"
)

// readSettings parses a settings file. Its functions read files and variables on this computer, so the servers only
// get values. It prints the name of each file and variable that it reads. The settings could send those values
// anywhere, and the diff doesn't show credentials.
func readSettings(s *cli.Session, path string) (*api.Settings, error) {
	text, err := cli.ReadText(path, api.MaxSettingsSize)
	if err != nil {
		return nil, err
	}
	named := map[string]bool{}
	announce := func(source string) {
		if !named[source] {
			fmt.Fprintln(s.Stderr, "Reading "+cli.Printable(source))
		}
		named[source] = true
	}
	getenv := func(name string) string {
		announce("the variable " + name)
		return s.Getenv(name)
	}
	readFile := func(name string) (string, error) {
		if !filepath.IsAbs(name) {
			name = filepath.Join(filepath.Dir(path), name)
		}
		if target, err := project.RealPath(name); err == nil { // A link must not hide what is read.
			announce("the file " + target)
		} else {
			announce("the file " + name)
		}
		return cli.ReadText(name, api.MaxSettingsSize)
	}
	return parseSettings(text, path, readFile, getenv)
}

func parseSettings(text, path string, readFile func(string) (string, error),
	getenv func(string) string) (*api.Settings, error) {
	if strings.TrimSpace(text) == "" { // A redirection that has failed must not reset everything.
		return nil, errors.New("the file is empty. To get the current settings, run 'cube settings show'")
	}
	body, err := jobspec.Syntax([]byte(text), path)
	if err != nil {
		return nil, err
	}
	for _, b := range body.Blocks {
		if b.Type == "server" {
			return nil, fmt.Errorf("line %d: a server block belongs in an agent's file. Write the cluster's blocks, such as backup, without it", b.TypeRange.Start.Line)
		}
	}
	for _, name := range []string{"acme", "scheduling", "ui", "network"} { // gohcl would require these.
		if !slices.ContainsFunc(body.Blocks, func(b *hclsyntax.Block) bool { return b.Type == name }) {
			body.Blocks = append(body.Blocks, &hclsyntax.Block{Type: name, Body: &hclsyntax.Body{}})
		}
	}
	functions := map[string]function.Function{
		"file": settingsFunction(readFile),
		"env":  settingsFunction(func(name string) (string, error) { return getenv(name), nil }),
	}
	var settings api.Settings
	diags := gohcl.DecodeBody(body, &hcl.EvalContext{Functions: functions}, &settings)
	if !diags.HasErrors() {
		return &settings, nil
	}
	d := diags[0]
	if d.Subject == nil {
		return nil, errors.New(d.Detail)
	}
	return nil, fmt.Errorf("line %d: %s", d.Subject.Start.Line, d.Detail)
}

// settingsFunction refuses an empty value, which would silently keep the stored credential.
func settingsFunction(read func(name string) (string, error)) function.Function {
	return function.New(&function.Spec{
		Params: []function.Parameter{{Name: "name", Type: cty.String}},
		Type:   function.StaticReturnType(cty.String),
		Impl: func(args []cty.Value, _ cty.Type) (cty.Value, error) {
			name := args[0].AsString()
			value, err := read(name)
			if err != nil {
				return cty.NilVal, fmt.Errorf("%.200q: %w", name, err)
			}
			value = strings.TrimSpace(value)
			if value == "" {
				return cty.NilVal, fmt.Errorf("%.200q has no value. To keep a stored credential, leave out its key", name)
			}
			return cty.StringVal(value), nil
		},
	})
}

// storesFlag is the -settings flag of the commands that read a lost cluster's stores.
type storesFlag struct{ file string }

func (f *storesFlag) declare(flags *flag.FlagSet) {
	flags.StringVar(&f.file, "settings", "",
		"Read the stores in this settings `file` instead of the cluster's. It only needs a backup block with its keys.")
}

// read returns no stores if the flag isn't set.
func (f *storesFlag) read(s *cli.Session) (given api.GivenStores, _ error) {
	if f.file == "" {
		return given, nil
	}
	settings, err := readSettings(s, f.file)
	if err != nil {
		return given, fmt.Errorf("%s: %w", f.file, err)
	}
	if len(settings.Backups) == 0 {
		return given, fmt.Errorf("%s has no backup block: add one with the store's address and keys", f.file)
	}
	return api.GivenStores{Stores: settings.Backups}, nil
}
