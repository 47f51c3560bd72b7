package seed

import (
	"path"
	"slices"
)

// HasFiles reports whether there are files, other than those that keep a directory in Git.
func (l Listing) HasFiles() bool {
	placeholders := []string{".gitkeep", ".keep", ".gitignore", ".DS_Store"}
	for name, e := range l.Entries {
		if e.Kind != Dir && !slices.Contains(placeholders, path.Base(name)) {
			return true
		}
	}
	return false
}

// Compare returns the paths that a user has added, changed or deleted since base, where l is what this computer has.
// missing has the files that l lacks and that Git didn't track. Those are no edits, because no other checkout has them.
func (l Listing) Compare(base Listing) (edits, missing []string) {
	for _, name := range l.Names() {
		if !l.Entries[name].same(base.Entries[name]) {
			edits = append(edits, name)
		}
	}
	for _, name := range base.Names() {
		switch old := base.Entries[name]; {
		case old.Kind == Dir || l.Entries[name].Kind != "":
		case old.Tracked:
			edits = append(edits, name)
		default:
			missing = append(missing, name)
		}
	}
	return edits, missing
}

// same only looks at the time if there is no checksum, because every checkout sets it anew.
func (e Entry) same(o Entry) bool {
	sameContent := e.Content == o.Content
	if e.Kind == File && (e.Content == "" || o.Content == "") {
		sameContent = e.Size == o.Size && e.Modified == o.Modified
	}
	return sameContent && e.Kind == o.Kind && e.Mode == o.Mode && e.UID == o.UID && e.GID == o.GID
}

// Inherit gives l what Git doesn't carry from another checkout: owners, modes and empty directories.
func (l Listing) Inherit(base Listing) {
	hadFiles := map[string]bool{}
	for _, name := range slices.Backward(base.Names()) {
		hadFiles[path.Dir(name)] = hadFiles[path.Dir(name)] || hadFiles[name] || base.Entries[name].Kind != Dir
	}
	for _, name := range base.Names() {
		switch old, e := base.Entries[name], l.Entries[name]; {
		case old.Origin == l.Origin || old.Origin == "":
		case e.Kind == old.Kind:
			l.Entries[name] = e.withPermissionsOf(old)
		case e.Kind == "" && old.Kind == Dir && !hadFiles[name] && l.Entries[path.Dir(name)].Kind == Dir:
			l.Entries[name] = old
		}
	}
}

// withPermissionsOf only keeps whether e is executable, which Git carries.
func (e Entry) withPermissionsOf(old Entry) Entry {
	executable := e.Mode&0o100 != 0
	e.Origin = old.Origin
	e.Mode = old.Mode
	e.UID, e.GID = old.UID, old.GID
	switch {
	case e.Kind != File || executable == (old.Mode&0o100 != 0):
	case executable:
		e.Mode |= e.Mode & 0o444 >> 2
	default:
		e.Mode &^= 0o111
	}
	return e
}

// Keep takes over an entry of base with its directories, unless l has something else in the place of one.
func (l Listing) Keep(base Listing, name string) {
	if l.Entries[name].Kind != "" {
		return
	}
	l.Keep(base, path.Dir(name))
	if l.Entries[path.Dir(name)].Kind == Dir {
		l.Entries[name] = base.Entries[name]
	}
}
