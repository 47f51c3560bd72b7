package command

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"strings"

	"cube/api"
	"cube/command/cli"
	"cube/command/project"
	"cube/command/wait"
	"cube/jobspec/shell"
)

// maxSecretsFile is more than a batch can hold.
const maxSecretsFile = 1 << 20

// secretBatchFlags says where 'cube secret set' finds several secrets.
type secretBatchFlags struct{ envFiles, files []string }

func (b *secretBatchFlags) declare(f *flag.FlagSet) {
	add := func(list *[]string) func(string) error {
		return func(value string) error {
			*list = append(*list, value)
			return nil
		}
	}
	f.Func("from-env-file", "Set a secret for each NAME=value line of this `file`. Use - for standard input.",
		add(&b.envFiles))
	f.Func("from-file", "Set a secret to the content of a file, as `name=path`. Can be repeated.", add(&b.files))
}

func (b *secretBatchFlags) given() bool { return len(b.envFiles)+len(b.files) > 0 }

func (b *secretBatchFlags) set(ctx context.Context, s *cli.Session, o *wait.RunFlags) error {
	batch, err := b.read(s)
	if err == nil {
		err = batch.Complete()
	}
	if err != nil {
		return cli.Failed(err, "setting secrets")
	}
	return changeSecret(ctx, s, o, "setting secrets",
		func(ctx context.Context, c api.Cluster, w api.WriteMeta) (*api.SecretChange, error) {
			return c.SetSecrets(ctx, batch, w)
		})
}

func (b *secretBatchFlags) read(s *cli.Session) (api.SecretBatch, error) {
	batch := api.SecretBatch{Values: map[string][]byte{}}
	add := func(name string, value []byte) error {
		name = api.ResolveName(s.Flags.Namespace, name)
		if _, twice := batch.Values[name]; twice {
			return fmt.Errorf("secret %q is given twice", name)
		}
		batch.Values[name] = value
		return s.CheckNamespaceFlag(name)
	}
	for _, path := range b.envFiles {
		values, err := readSecretLines(s, path)
		if err != nil {
			return batch, fmt.Errorf("%s: %w", path, err)
		}
		for _, name := range cli.SortedKeys(values) {
			if err := add(name, []byte(values[name])); err != nil {
				return batch, fmt.Errorf("%s: %w", path, err)
			}
		}
	}
	for _, pair := range b.files {
		name, path, found := strings.Cut(pair, "=")
		if !found {
			return batch, errors.New("-from-file must have the form name=path")
		}
		value, err := readSecretsFile(s, path)
		if err == nil {
			noteStrayBytes(s, fmt.Sprintf("the value of %q", name), value)
			err = add(name, value)
		}
		if err != nil {
			// Don't print the path. The user may have typed the secret's value there by mistake.
			return batch, fmt.Errorf("the file for %q: %w", name, err)
		}
	}
	return batch, nil
}

// readSecretLines refuses references to variables, which would silently cut a password that contains a dollar sign.
func readSecretLines(s *cli.Session, path string) (map[string]string, error) {
	text, err := readSecretsFile(s, path)
	if err != nil {
		return nil, err
	}
	values := map[string]string{}
	var reference error
	_, err = shell.ParseEnvFile(string(text), values, func(string) (string, bool) {
		reference = errors.New("each line must have a value, and a value that contains $ must be in single quotes")
		return "", false
	})
	return values, cmp.Or(reference, err)
}

func readSecretsFile(s *cli.Session, path string) ([]byte, error) {
	in := s.Stdin
	if path != "-" {
		f, err := project.OpenNamed(path)
		if err != nil {
			return nil, cli.PlainPathError(err)
		}
		defer f.Close()
		in = f
	}
	text, err := io.ReadAll(io.LimitReader(in, maxSecretsFile+1))
	if len(text) > maxSecretsFile {
		return nil, errors.New("the file is too large")
	}
	return text, err
}
