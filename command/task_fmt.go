package command

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"

	"cube/jobspec"
)

func newTaskFmt(m *Meta) *command {
	var o formatter
	return &command{
		meta: m, name: "task fmt", args: "[file or directory ...]", max: -1, predict: predictTaskFiles, offline: true,
		readsInput: true,
		synopsis:   "Format task files",
		description: `
Formats task files and prints the names of the files it changed. For a directory, formats all .hcl files in it. The
default is the current directory. With -, reads standard input and writes to standard output.`,
		example: `
$ cube task fmt web.hcl
$ cube task fmt -check .`,
		flags: func(f *flag.FlagSet) {
			f.BoolVar(&o.check, "check", false,
				"List unformatted files without modifying them. Exit with code 1 if any are found.")
			f.BoolVar(&o.write, "write", true,
				"Format files in place. If false, print the result to standard output.")
			o.project.declare(f)
		},
		run: func(_ context.Context, s *session, args []string) error {
			o.session = s
			if len(args) == 0 {
				args = []string{"."}
			}
			for _, path := range args {
				if err := o.path(path); err != nil {
					return err
				}
			}
			if o.check && o.changed > 0 {
				return exitCode(exitError)
			}
			return nil
		},
	}
}

type formatter struct {
	*session
	project      projectFiles
	check, write bool
	changed      int // number of files that needed formatting
}

// path formats a file, all files in a directory, or standard input.
func (o *formatter) path(path string) error {
	info, err := os.Stat(path)
	if path == "-" || err != nil || !info.IsDir() {
		return o.file(namedFile(path)) // If Stat failed, o.file will hit the same error and report it.
	}
	found, err := filepath.Glob(filepath.Join(path, "*.hcl"))
	if err != nil {
		return failed(err, "reading %q", path)
	}
	for _, file := range found {
		if err := o.file(sourceFile{path: file}); err != nil {
			return err
		}
	}
	return nil
}

func (o *formatter) file(file sourceFile) error {
	path := file.path
	name, source, err := o.project.readTaskFile(o.Stdin, file)
	if err != nil {
		return err
	}
	result, err := jobspec.Format(source, name)
	if err != nil {
		return failed(err, "formatting %q", path)
	}
	same := bytes.Equal(source, result)
	if !same {
		o.changed++
	}
	switch {
	case o.check:
		if !same {
			fmt.Fprintln(o.Stdout, printable(name))
		}
	case path == "-" || !o.write:
		_, err = o.Stdout.Write(result)
	case !same:
		fmt.Fprintln(o.Stdout, printable(name))
		err = replaceFile(path, result)
	}
	if err != nil {
		return failed(err, "writing %q", path)
	}
	return nil
}
