package submit

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"cube/api"
	"cube/api/brief"
	"cube/api/textfile"
	"cube/command/cli"
	"cube/command/project"
	"cube/jobspec"
)

// FindSource returns the file that the user named, or else the working directory's task file or Compose
// project.
func FindSource(s *cli.Session, args []string) (Source, error) {
	found, _ := taskFilesIn(".")
	isProject := isComposeDirectory(".") || (s.Getenv("COMPOSE_FILE") != "" && len(found) == 0)
	if len(args) > 0 {
		file := NamedSource(args[0])
		file.project = isProject && file.Path == "."
		return file, nil
	}
	switch {
	case slices.Contains(found, DefaultFile):
		return Source{Path: DefaultFile}, nil
	case isProject && len(found) == 0:
		return Source{Path: ".", project: true}, nil
	case isProject:
		return Source{}, fmt.Errorf("this directory has a Compose project and %s: name a file, or . for the project",
			brief.List(found, 5))
	case len(found) == 0:
		return Source{}, errors.New("no task file in this directory: name one, or create one with 'cube task init'")
	case len(found) > 1:
		return Source{},
			fmt.Errorf("several task files in this directory: name one of %s, or . for all", brief.List(found, 5))
	}
	return Source{Path: found[0]}, nil
}

// readSource reads a task file, or standard input if the path is "-". A named file may be a pipe. Files that
// are too large or clearly not task files are rejected.
func (p *Files) readSource(stdin io.Reader, file Source) (name string, source []byte, err error) {
	path := file.Path
	in, name := stdin, "<stdin>"
	if path != "-" {
		f, err := p.open(file)
		if err != nil {
			return "", nil, cli.Failed(err, "reading %q", path)
		}
		defer f.Close()
		in, name = f, path
	}
	source, err = textfile.Read(in, api.MaxSourceBytes)
	switch {
	case err != nil:
		err = cli.PlainPathError(err)
	case len(bytes.TrimSpace(source)) == 0:
		err = errors.New("the file is empty. Run 'cube task init' to create an example")
	default:
		err = checkUTF8(name, source)
	}
	if err != nil {
		return "", nil, cli.Failed(err, "reading %q", path)
	}
	return name, source, nil
}

// ReadTaskFile is like readSource, but rejects Compose files, Nomad jobs and settings with a hint on what to do.
func (p *Files) ReadTaskFile(stdin io.Reader, file Source) (name string, source []byte, err error) {
	path := file.Path
	name, source, err = p.readSource(stdin, file)
	if err != nil {
		return "", nil, err
	}
	switch {
	case fileFormat(path) == formatCompose:
		err = errors.New("this is a Compose file. " + howToConvert(path))
	case strings.EqualFold(filepath.Ext(path), ".nomad"), jobspec.IsNomad(source):
		err = errors.New("this is a Nomad job. " + howToConvert(path))
	case jobspec.IsSettings(source):
		err = errors.New("these are the cluster's settings. To apply them, run: cube settings apply " + cli.ShellQuote(path))
	case isSecretFile(path, string(source)):
		err = errors.New("this is no task file: it only has variables, a token or a key. Pass variables with -var-file")
	default:
		return name, source, nil
	}
	return "", nil, cli.Failed(err, "reading %q", path)
}

// isSecretFile recognizes a file that was taken for a task file by mistake, and whose lines the errors would quote.
func isSecretFile(path, text string) bool {
	if extension := filepath.Ext(path); extension == ".vars" || extension == dotEnv {
		return true
	}
	hasBlock := strings.Contains(text, "{")
	return !hasBlock && (strings.Contains(text, "=") || project.HasCredential(text))
}

// howToConvert returns the command that converts a file to a task file.
func howToConvert(path string) string {
	base := filepath.Base(path)
	out := strings.TrimSuffix(strings.TrimSuffix(base, filepath.Ext(base)), ".nomad") + ".hcl"
	if out == base {
		out = "converted.hcl"
	}
	from := cli.ShellQuote(path)
	if path == "-" { // Compose files are detected by file name, so standard input must be a Nomad job.
		out, from = "converted.hcl", "-from nomad -"
	}
	return fmt.Sprintf("To convert it to a task file, run: cube task convert -o %s %s", cli.ShellQuote(out), from)
}

// checkUTF8 rejects invalid UTF-8, which the JSON encoder would silently replace.
func checkUTF8(name string, source []byte) error {
	line, column := 1, 1
	for rest := source; len(rest) > 0; {
		r, size := utf8.DecodeRune(rest)
		switch {
		case r == utf8.RuneError && size == 1:
			return fmt.Errorf("%s:%d:%d: the file contains invalid UTF-8", name, line, column)
		case r == '\n':
			line, column = line+1, 0
		}
		column++
		rest = rest[size:]
	}
	return nil
}

// DefaultFile is the task file that commands read by default.
const DefaultFile = "cube.hcl"
