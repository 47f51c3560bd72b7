package restic

import (
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"time"
)

// restic can only make a snapshot by looking at every file, and the files must keep still for that long. Amend makes
// one from an earlier snapshot and the changes since. restic still stores all content. Only the listings of the changed
// directories are written here, because restic has no command that joins two snapshots.

// Changes describes a directory at one moment, by how it differs from a snapshot.
type Changes struct {
	Root        *Entry // nil if nothing has changed
	Files, Size int64  // of all regular files, changed or not
}

// Entry is a file of any kind, but not a socket.
type Entry struct {
	Info       fs.FileInfo // from lstat(2)
	Attributes map[string][]byte
	Target     string // of a symbolic link
	Copy       string // the name of a regular file's content in Source.Copies; empty if it has none
	// Entries has all names in a directory. The value is nil for what is the same as in the snapshot, with all below
	// it.
	Entries map[string]*Entry
}

// Amend makes a snapshot from parent and the changes. It needs the real program, and Source.Copies.
func (b *Backup) Amend(ctx context.Context, parent string, c Changes, progress func(copied, total int64)) error {
	relay := b.session.relay
	key, err := b.session.masterKey(ctx)
	if err != nil {
		return err
	}
	var earlier, ofCopies snapshot
	if err := readFile(ctx, relay, key, "snapshots/"+parent, &earlier); err != nil {
		return err
	}
	if c.Root.hasCopy() {
		storeCopies := command{args: []string{"--force", "."}, dir: b.session.copies}
		if err := b.run(ctx, Pass{Progress: progress}, storeCopies); err != nil {
			return err
		}
		if err := readFile(ctx, relay, key, "snapshots/"+b.summary.Snapshot, &ofCopies); err != nil {
			return err
		}
	}
	t, err := openTrees(ctx, relay, key)
	if err != nil {
		return err
	}
	defer t.close()
	a := amendment{trees: t}
	if ofCopies.Tree != "" {
		a.copies, err = t.read(ctx, ofCopies.Tree)
		if err != nil {
			return err
		}
	}
	next := earlier
	next.Time = time.Now()
	next.Parent = parent
	if c.Root != nil {
		next.Tree, err = a.directory(ctx, earlier.Tree, c.Root)
		if err != nil {
			return err
		}
	}
	if err := t.flush(ctx); err != nil {
		return err
	}
	text, _ := json.Marshal(next) // The type has nothing that could fail.
	file, err := key.encrypt(text)
	if err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.id, b.snapshot = idOf(file), file
	b.summary = Summary{Snapshot: b.id, Files: c.Files, Size: c.Size}
	return nil
}

// snapshot has the fields that all versions of restic need.
type snapshot struct {
	Time     time.Time `json:"time"`
	Parent   string    `json:"parent,omitempty"`
	Tree     string    `json:"tree"`
	Paths    []string  `json:"paths"`
	Hostname string    `json:"hostname,omitempty"`
	Username string    `json:"username,omitempty"`
}

func (e *Entry) hasCopy() bool {
	if e == nil {
		return false
	}
	for _, below := range e.Entries {
		if below.hasCopy() {
			return true
		}
	}
	return e.Copy != ""
}

// amendment is a call to Amend.
type amendment struct {
	trees  *trees
	copies listing
}

// directory returns the ID of dir's tree. was is the ID of its earlier one, or empty.
func (a amendment) directory(ctx context.Context, was string, dir *Entry) (id string, err error) {
	var earlier listing
	if was != "" {
		earlier, err = a.trees.read(ctx, was)
		if err != nil {
			return "", err
		}
	}
	nodes := make([]json.RawMessage, 0, len(dir.Entries))
	for _, name := range slices.Sorted(maps.Keys(dir.Entries)) {
		raw := earlier[name]
		if e := dir.Entries[name]; e != nil {
			raw, err = a.node(ctx, name, e, raw)
			if err != nil {
				return "", err
			}
		}
		if raw == nil {
			return "", fmt.Errorf("%.200q was moved during the backup: try again", name)
		}
		nodes = append(nodes, raw)
	}
	return a.trees.add(ctx, nodes)
}

// node returns the node of a changed entry. was is the earlier node of that name, or nil.
func (a amendment) node(ctx context.Context, name string, e *Entry, was json.RawMessage) (_ []byte, err error) {
	n := newNode(name, e)
	var other node
	switch {
	case e.Info.IsDir():
		if was != nil {
			if err := json.Unmarshal(was, &other); err != nil {
				return nil, err
			}
		}
		n.Subtree, err = a.directory(ctx, other.Subtree, e)
		if err != nil {
			return nil, err
		}
	case e.Copy != "":
		if err := json.Unmarshal(a.copies[e.Copy], &other); err != nil {
			return nil, fmt.Errorf("restic didn't store the copy of %.200q", name)
		}
		n.Content, n.Size = other.Content, other.Size
	}
	return json.Marshal(n)
}
