package submit

import (
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"cube/api"
	"cube/command/cli"
	"cube/command/project"
	"cube/internal/lib/seed"
)

// writeFileScript is a shell script that writes its standard input to the file $0, and creates that file's directory.
// Cube never runs it: it is part of a command that the user may paste, in single quotes.
const writeFileScript = `mkdir -p "${0%/*}/"; cat >"$0"`

// waysToEdit returns a line for each way to get an edit to the program.
func (p *seedPacker) waysToEdit(local *project.Seed, base seed.Listing, name string) string {
	task, at := p.taskThatSees(name)
	target := p.s.HintName(p.job.Name) + "/" + task.Name
	if local.Entries[name].Kind == "" {
		return fmt.Sprintf("  Unless the program writes it, delete it there too, and then go on as below: cube exec %s -- rm %s\n", target, cli.ShellQuote(at))
	}
	file := p.request.Seed.Source
	if local.File == "" {
		file = strings.TrimSuffix(file, "/") + "/" + name
	}
	mount := fmt.Sprintf("an artifact with source = %q and destination = %q", file, at)
	if p.project.compose != nil {
		mount = file + ":" + at + ":ro"
	}
	localPath := resolvePath(filepath.Dir(p.job.Source.FileName), file)
	return fmt.Sprintf("  If only you write the file, mount it on its own wherever it is used. For %s, that is %s\n  Unless it is a database, copy it, and then go on as below: %s\n",
		task.Name, mount, p.copyCommand(task, base, name, localPath, at))
}

// copyCommand returns the command that copies a local file to where a task sees it. name is its path in the volume.
func (p *seedPacker) copyCommand(task *api.Task, base seed.Listing, name, file, at string) string {
	target := p.s.HintName(p.job.Name) + "/" + task.Name
	script := fmt.Sprintf("-c '%s' %s <%s", writeFileScript, cli.ShellQuote(at), cli.ShellQuote(file))
	switch {
	case !p.keepsRunning(task):
		return "cube exec -fresh -write -entrypoint sh " + target + " -- " + script
	case slices.Contains(task.MountPoints(), at): // 'cube cp' replaces files, and a mount can't be replaced.
		return "cube exec -i " + target + " -- sh " + script
	}
	suffix := ""
	for path.Dir(name) != "." && base.Entries[path.Dir(name)].Kind == "" { // The file's directory is new.
		name, file, at = path.Dir(name), filepath.Dir(file), path.Dir(at)
		suffix = "/."
	}
	return "cube cp " + cli.ShellQuote(file+suffix) + " " + cli.ShellQuote(target+":"+at)
}
