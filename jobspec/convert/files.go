package convert

import (
	"io/fs"
	"path"
	"slices"
)

const dotEnv = ".env"

func (c *conversion) readFile(name string) (string, error) {
	if c.ReadFile == nil {
		return "", fs.ErrNotExist
	}
	return c.ReadFile(name)
}

// noteIfOutside adds a file to Result.Outside if it is outside the task file's directory. name is relative to the
// source's directory.
func (c *conversion) noteIfOutside(name string) {
	full := path.Join(path.Dir(c.FileName), name)
	if !fs.ValidPath(path.Join(".", c.Dir, name)) && !slices.Contains(c.outside, full) {
		c.outside = append(c.outside, full)
	}
}
