package command

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"

	"cube/command/cli"
	"cube/command/submit"
	"cube/jobspec"
)

func newTaskFmt(m *cli.Meta) *cli.Command {
	var o formatter
	return &cli.Command{
		Meta: m, Name: "task fmt", Args: "[file or directory ...]", Max: -1, Predict: cli.PredictTaskFiles,
		Offline:    true,
		ReadsInput: true,
		Synopsis:   "Format task files",
		Description: `
Formats task files and prints the names of the files it changed. For a directory, formats all .hcl files in it. The
default is the current directory. With -, reads standard input and writes to standard output.`,
		Example: `
$ cube task fmt web.hcl
$ cube task fmt -check .`,
		Flags: func(f *flag.FlagSet) {
			f.BoolVar(&o.check, "check", false,
				"List unformatted files without modifying them. Exit with code 1 if any are found.")
			f.BoolVar(&o.write, "write", true,
				"Format files in place. If false, print the result to standard output.")
			o.project.Declare(f)
		},
		Run: func(_ context.Context, s *cli.Session, args []string) error {
			o.Session = s
			if len(args) == 0 {
				args = []string{"."}
			}
			for _, path := range args {
				if err := o.path(path); err != nil {
					return err
				}
			}
			if o.check && o.changed > 0 {
				return cli.ExitCode(cli.ExitError)
			}
			return nil
		},
	}
}

type formatter struct {
	*cli.Session
	project      submit.Files
	check, write bool
	changed      int // number of files that needed formatting
}

// path formats a file, all files in a directory, or standard input.
func (o *formatter) path(path string) error {
	info, err := os.Stat(path)
	isDir := err == nil && info.IsDir()
	if path == "-" || !isDir {
		return o.file(submit.NamedSource(path)) // If Stat failed, o.file will hit the same error and report it.
	}
	found, err := filepath.Glob(filepath.Join(path, "*.hcl"))
	if err != nil {
		return cli.Failed(err, "reading %q", path)
	}
	for _, file := range found {
		if err := o.file(submit.Source{Path: file}); err != nil {
			return err
		}
	}
	return nil
}

func (o *formatter) file(file submit.Source) error {
	path := file.Path
	name, source, err := o.project.ReadTaskFile(o.Stdin, file)
	if err != nil {
		return err
	}
	result, err := jobspec.Format(source, name)
	if err != nil {
		return cli.Failed(err, "formatting %q", path)
	}
	same := bytes.Equal(source, result)
	if !same {
		o.changed++
	}
	switch {
	case o.check:
		if !same {
			fmt.Fprintln(o.Stdout, cli.Printable(name))
		}
	case path == "-" || !o.write:
		_, err = o.Stdout.Write(result)
	case !same:
		fmt.Fprintln(o.Stdout, cli.Printable(name))
		err = cli.ReplaceFile(path, result)
	}
	if err != nil {
		return cli.Failed(err, "writing %q", path)
	}
	return nil
}
