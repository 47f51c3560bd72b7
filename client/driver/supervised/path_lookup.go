package supervised

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// LookPath resolves command the way a shell would, using the task's PATH and working directory.
func LookPath(command, path, dir string) (string, error) {
	if command == "" {
		return "", errors.New("no command given")
	}
	if strings.Contains(command, "/") {
		if !filepath.IsAbs(command) {
			command = filepath.Join(dir, command)
		}
		if _, err := os.Stat(command); err != nil {
			return "", fmt.Errorf("command not found: %w", err)
		}
		return command, nil
	}
	for d := range strings.SplitSeq(path, ":") {
		if d == "" {
			continue
		}
		candidate := filepath.Join(d, command)
		i, err := os.Stat(candidate)
		if err != nil {
			continue
		}
		if !i.IsDir() && i.Mode()&0o111 != 0 {
			return candidate, nil
		}
	}
	return "", fmt.Errorf("command not found: %s is not in PATH %s", command, path)
}
