package command

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"cube/internal/test/released"
)

// TestReleasedCommands checks that each command and flag still exists. A flag that takes a value ends with "=".
func TestReleasedCommands(t *testing.T) {
	m := newTerminal(t, nil).meta
	addAgentCommands(m)
	option := regexp.MustCompile(`(?m)^  (-[\w-]+=?)`)
	var names []string
	for name, c := range allCommands(m) {
		names = append(names, "cube "+name)
		for _, flag := range option.FindAllStringSubmatch(c.Help(), -1) {
			names = append(names, "cube "+name+" "+flag[1])
		}
	}
	released.CheckNames(t, "commands.txt", names)
}

func TestReleasedComposeFiles(t *testing.T) {
	released.CheckExamples(t, "compose_files.txtar", func(_, text string) error {
		dir := filepath.Join(t.TempDir(), "shop")
		err := errors.Join(os.MkdirAll(dir+"/search", 0o755), os.WriteFile(dir+"/compose.yaml", []byte(text), 0o644))
		if err != nil {
			t.Fatal(err)
		}
		p := newTerminal(t, nil)
		if Run(p.meta, []string{"task", "validate", dir + "/compose.yaml"}) != 0 {
			return errors.New(p.stderr.String())
		}
		return nil
	})
}
