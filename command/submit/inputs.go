package submit

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"cube/api"
	"cube/api/textfile"
	"cube/command/cli"
	"cube/internal/protocol/identity"
	"cube/jobspec"
)

// variablePrefix is the prefix of environment variables that set task file variables.
const variablePrefix = "CUBE_VAR_"

// Inputs are the flags that give a task file its inputs: variables and other files.
type Inputs struct {
	values   cli.KeyValues
	varFiles cli.StringList
	envFiles cli.StringList
	profiles cli.StringList
	Files    Files

	forCluster    bool // the result is run or planned, so it may depend on what runs now
	keepVariables bool // see compose.Options
}

// Declare declares -var, -var-file, -env-file, -profile and -allow-read.
func (v *Inputs) Declare(f *flag.FlagSet) {
	v.values = cli.KeyValues{}
	f.Var(v.values, "var", "Set a variable, as `name=value`. Can be repeated. Overrides -var-file and the environment.")
	f.Var(&v.varFiles, "var-file",
		"Read variables from a `file`, one name = value per line. Can be repeated. The last value wins.")
	f.Var(&v.envFiles, "env-file",
		"Read a Compose project's variables from this `file` instead of .env. Can be repeated. The last value wins.")
	f.Var(&v.profiles, "profile", "Also run the services of the Compose profile with this `name`. Can be repeated.")
	v.Files.Declare(f)
}

// withholdSecrets keeps the command's own secrets out of all uploads, and production's .env out of other namespaces.
// A preview gets even less: see Files.startAt.
func (v *Inputs) withholdSecrets(s *cli.Session) {
	v.Files.credentials = slices.Clone(v.varFiles)
	if path := s.Getenv("CUBE_TOKEN_FILE"); path != "" {
		v.Files.credentials = append(v.Files.credentials, path)
	}
	namespace := cmp.Or(s.Flags.Namespace, api.DefaultNamespace)
	if namespace != api.DefaultNamespace && !api.IsPreview(namespace) {
		v.Files.ownEnvFile = jobspec.OwnEnvFile(namespace)
	}
}

// complete adds the namespace, and the files that the named task file refers to.
func (v *Inputs) complete(s *cli.Session, sub *api.Submission, name string) (err error) {
	warnAboutTokens(s.Meta, sub.FileName, []byte(sub.Source))
	sub.Namespace = s.Flags.Namespace
	sub.Files, err = jobspec.ReadFiles(*sub, v.Files.reader(sub.FileName))
	if err != nil {
		return cli.Failed(err, "reading %q", name)
	}
	if err := v.checkDotEnv(*sub); err != nil {
		return cli.Failed(err, "reading %q", name)
	}
	return checkFileNamespaces(s, *sub)
}

// checkDotEnv refuses a file that was read for the default namespace, if it gives .env to a job in another one.
func (v *Inputs) checkDotEnv(sub api.Submission) error {
	if cmp.Or(sub.Namespace, api.DefaultNamespace) != api.DefaultNamespace {
		return nil
	}
	for name, text := range sub.Files {
		if path.Base(name) != dotEnv {
			continue
		}
		file, err := jobspec.ParseSubmission(sub) // The servers report an error.
		for i := 0; err == nil && i < len(file.Jobs); i++ {
			namespace, files := file.Jobs[i].Namespace(), v.Files
			files.ownEnvFile = jobspec.OwnEnvFile(namespace)
			if own, _ := files.reader(sub.FileName)(name); own != text && namespace != api.DefaultNamespace {
				return fmt.Errorf("job %s would get %s, which is for the default namespace: put its values into %s, and add -namespace %s",
					file.Jobs[i].Name, cli.Printable(name), files.ownEnvFile, namespace)
			}
		}
	}
	return nil
}

func (v *Inputs) taskFileSubmission(s *cli.Session, file Source) (api.Submission, error) {
	if len(v.profiles) > 0 {
		return api.Submission{}, fmt.Errorf("-profile is for Compose projects, but %s is a task file", file.Path)
	}
	if len(v.envFiles) > 0 {
		return api.Submission{}, fmt.Errorf("-env-file is for Compose projects, but %s is a task file: set env_file in it, or use -var-file", file.Path)
	}
	name, source, err := v.Files.ReadTaskFile(s.Stdin, file)
	if err != nil {
		return api.Submission{}, err
	}
	values, err := v.collect(s.Meta, source)
	return api.Submission{Source: string(source), FileName: name, Variables: values}, err
}

// collect returns the variable values for a task file. -var overrides -var-file, which overrides the environment.
// Environment variables that the file does not declare are ignored, since they may be intended for other files.
func (v *Inputs) collect(m *cli.Meta, source []byte) (map[string]string, error) {
	all := map[string]string{}
	environment := map[string]string{}
	for _, e := range m.Environ() {
		if name, value, ok := strings.Cut(e, "="); ok && strings.HasPrefix(name, variablePrefix) {
			environment[strings.TrimPrefix(name, variablePrefix)] = value
		}
	}
	declared, _ := jobspec.Declared(source, "") // Syntax errors are reported when the file is parsed.
	for _, variable := range declared {
		if value, ok := environment[variable.Name]; ok {
			all[variable.Name] = value
		}
	}
	for _, path := range v.varFiles {
		values, err := v.readVariables(path)
		if err != nil {
			return nil, cli.Failed(err, "reading variables from %q", path)
		}
		maps.Copy(all, values)
	}
	maps.Copy(all, v.values)
	for _, name := range cli.SortedKeys(all) {
		if !utf8.ValidString(all[name]) {
			return nil, cli.Failed(errors.New("the value is not valid UTF-8"), "reading variable %q", name)
		}
	}
	return all, nil
}

// repeatFlags reconstructs the flags for a suggested command, with a leading space. Sensitive
// variables are omitted, so the user has to add them back.
func (v *Inputs) repeatFlags(sub api.Submission) string {
	var out strings.Builder
	out.WriteString(v.Files.repeatFlags())
	for _, path := range v.varFiles {
		out.WriteString(" -var-file " + cli.ShellQuote(path))
	}
	for _, path := range v.envFiles {
		out.WriteString(" -env-file " + cli.ShellQuote(path))
	}
	for _, name := range v.profiles {
		out.WriteString(" -profile " + cli.ShellQuote(name))
	}
	sensitive := map[string]bool{}
	for _, f := range sub.TaskFiles() {
		declared, _ := jobspec.Declared([]byte(f.Source), "") // The server has already validated the file.
		for _, variable := range declared {
			sensitive[variable.Name] = sensitive[variable.Name] || variable.Sensitive
		}
	}
	for _, name := range cli.SortedKeys(v.values) {
		if !sensitive[name] {
			out.WriteString(" -var " + cli.ShellQuote(name+"="+v.values[name]))
		}
	}
	return out.String()
}

func (v *Inputs) readVariables(path string) (map[string]string, error) {
	text, err := v.readNamed(path)
	if err != nil {
		return nil, err
	}
	return jobspec.ParseVariables(text, path)
}

func (v *Inputs) readNamed(path string) ([]byte, error) {
	f, err := v.Files.open(NamedSource(path))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := textfile.Read(f, api.MaxSourceBytes)
	return text, cli.PlainPathError(err)
}

// checkFileNamespaces returns an error if any job in the file has a namespace that conflicts with -namespace.
func checkFileNamespaces(s *cli.Session, sub api.Submission) error {
	if !s.Flags.ExplicitNamespace || api.IsPreview(sub.Namespace) { // The servers confine a preview.
		return nil
	}
	file, err := jobspec.ParseSubmission(sub)
	for i := 0; err == nil && i < len(file.Jobs); i++ {
		err = s.CheckNamespaceFlag(file.Jobs[i].Name)
	}
	if err != nil {
		return cli.Failed(err, "validating %q", sub.FileName)
	}
	return nil
}

// warnAboutTokens prints a warning for each line of a task file that contains a token.
func warnAboutTokens(m *cli.Meta, name string, source []byte) {
	for i, line := range strings.Split(string(source), "\n") {
		if identity.ContainsToken(line) {
			fmt.Fprintf(m.Stderr, "Warning: %s:%d: anyone who can view this job can read this Cube token: use a secret instead\n", cli.Printable(name), i+1)
		}
	}
}
