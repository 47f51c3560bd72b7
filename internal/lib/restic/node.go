package restic

import (
	"io/fs"
	"maps"
	"slices"
	"strconv"
	"syscall"
	"time"
	"unicode/utf8"
)

// node is an entry of a tree, with the fields that restic gives it.
type node struct {
	Name       string      `json:"name"` // as in a Go string literal, without the quotes
	Type       string      `json:"type"`
	Mode       fs.FileMode `json:"mode,omitempty"`
	Modified   time.Time   `json:"mtime"`
	Accessed   time.Time   `json:"atime"`
	Changed    time.Time   `json:"ctime"`
	UID        uint32      `json:"uid"`
	GID        uint32      `json:"gid"`
	Inode      uint64      `json:"inode,omitempty"`
	DeviceID   uint64      `json:"device_id,omitempty"`
	Size       uint64      `json:"size,omitempty"`
	Links      uint64      `json:"links,omitempty"`
	Target     string      `json:"linktarget,omitempty"`
	RawTarget  []byte      `json:"linktarget_raw,omitempty"` // only if it isn't UTF-8
	Attributes []attribute `json:"extended_attributes,omitempty"`
	Device     uint64      `json:"device,omitempty"`
	Content    []string    `json:"content"` // null unless it is a file
	Subtree    string      `json:"subtree,omitempty"`
}

type attribute struct {
	Name  string `json:"name"`
	Value []byte `json:"value"`
}

// newNode returns a node without the content of a file or directory.
func newNode(name string, e *Entry) node {
	stat := e.Info.Sys().(*syscall.Stat_t)
	quoted := strconv.Quote(name)
	modified := inJSONRange(e.Info.ModTime())
	n := node{Name: quoted[1 : len(quoted)-1], Mode: e.Info.Mode(), Modified: modified, Accessed: modified,
		Changed: inJSONRange(time.Unix(stat.Ctim.Unix())), UID: stat.Uid, GID: stat.Gid, Inode: stat.Ino,
		DeviceID: uint64(stat.Dev), Links: uint64(stat.Nlink)}
	for _, name := range slices.Sorted(maps.Keys(e.Attributes)) {
		n.Attributes = append(n.Attributes, attribute{name, e.Attributes[name]})
	}
	switch e.Info.Mode().Type() {
	case fs.ModeDir:
		n.Type = "dir"
		n.Links = 0
	case fs.ModeNamedPipe:
		n.Type = "fifo"
		n.Links = 0
	case fs.ModeSymlink:
		n.Type = "symlink"
		n.Target = e.Target
		if !utf8.ValidString(e.Target) {
			n.RawTarget = []byte(e.Target)
		}
	case fs.ModeDevice:
		n.Type = "dev"
		n.Device = uint64(stat.Rdev)
	case fs.ModeDevice | fs.ModeCharDevice:
		n.Type = "chardev"
		n.Device = uint64(stat.Rdev)
	default:
		n.Type = "file"
		n.Content = []string{}
	}
	return n
}

// inJSONRange moves a time into the years 0 to 9999. A task can give a file any time.
func inJSONRange(t time.Time) time.Time {
	t = t.UTC()
	return t.AddDate(min(max(t.Year(), 0), 9999)-t.Year(), 0, 0)
}
