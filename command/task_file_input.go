package command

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
	"cube/jobspec"
)

// taskFileArgument returns the file that the user named, or else the working directory's task file or Compose
// project.
func taskFileArgument(s *session, args []string) (sourceFile, error) {
	found, _ := taskFilesIn(".")
	isProject := isComposeDirectory(".") || (s.Getenv("COMPOSE_FILE") != "" && len(found) == 0)
	if len(args) > 0 {
		file := namedFile(args[0])
		file.project = isProject && file.path == "."
		return file, nil
	}
	switch {
	case slices.Contains(found, projectFile):
		return sourceFile{path: projectFile}, nil
	case isProject && len(found) == 0:
		return sourceFile{path: ".", project: true}, nil
	case isProject:
		return sourceFile{}, fmt.Errorf("this directory has a Compose project and %s: name a file, or . for the project",
			brief.List(found, 5))
	case len(found) == 0:
		return sourceFile{}, errors.New("no task file in this directory: name one, or create one with 'cube task init'")
	case len(found) > 1:
		return sourceFile{}, fmt.Errorf("several task files in this directory: name one of %s, or . for all", brief.List(found, 5))
	}
	return sourceFile{path: found[0]}, nil
}

// readSource reads a task file, or standard input if the path is "-". A named file may be a pipe. Files that
// are too large or clearly not task files are rejected.
func (p *projectFiles) readSource(stdin io.Reader, file sourceFile) (name string, source []byte, err error) {
	path := file.path
	in, name := stdin, "<stdin>"
	if path != "-" {
		f, err := p.open(file)
		if err != nil {
			return "", nil, failed(err, "reading %q", path)
		}
		defer f.Close()
		in, name = f, path
	}
	source, err = io.ReadAll(io.LimitReader(in, api.MaxSourceBytes+1))
	switch {
	case err != nil:
		err = plainPathError(err)
	case len(source) > api.MaxSourceBytes:
		err = fmt.Errorf("the file is too large: the limit is %d bytes", api.MaxSourceBytes)
	case len(bytes.TrimSpace(source)) == 0:
		err = errEmptySource
	default:
		err = checkUTF8(name, source)
	}
	if err != nil {
		return "", nil, failed(err, "reading %q", path)
	}
	return name, source, nil
}

// readTaskFile is like readSource, but rejects Compose files and Nomad jobs with a hint on how to convert them.
func (p *projectFiles) readTaskFile(stdin io.Reader, file sourceFile) (name string, source []byte, err error) {
	path := file.path
	name, source, err = p.readSource(stdin, file)
	if err != nil {
		return "", nil, err
	}
	switch {
	case fileFormat(path) == formatCompose:
		err = errors.New("this is a Compose file. " + howToConvert(path))
	case strings.EqualFold(filepath.Ext(path), ".nomad"), jobspec.IsNomad(source):
		err = errors.New("this is a Nomad job. " + howToConvert(path))
	default:
		return name, source, nil
	}
	return "", nil, failed(err, "reading %q", path)
}

// howToConvert returns the command that converts a file to a task file.
func howToConvert(path string) string {
	base := filepath.Base(path)
	out := strings.TrimSuffix(strings.TrimSuffix(base, filepath.Ext(base)), ".nomad") + ".hcl"
	if out == base {
		out = "converted.hcl"
	}
	from := shellQuote(path)
	if path == "-" { // Compose files are detected by file name, so standard input must be a Nomad job.
		out, from = "converted.hcl", "-from nomad -"
	}
	return fmt.Sprintf("To convert it to a task file, run: cube task convert -o %s %s", shellQuote(out), from)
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

// projectFile is the task file that commands read by default.
const projectFile = "cube.hcl"
