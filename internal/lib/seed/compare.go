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

// Compare returns the paths that a user has added, changed or deleted since base. l lists the files on this computer.
// missing has the files that l lacks and that Git didn't track. They don't count as edits, because Git doesn't copy
// them to other checkouts.
func (l Listing) Compare(base Listing) (edits, missing []string) {
	for _, name := range l.Names() {
		if !l.Entries[name].same(base.Entries[name]) {
			edits = append(edits, name)
		}
	}
	for _, name := range base.Names() {
		old := base.Entries[name]
		if old.Kind == Dir || l.Entries[name].Kind != "" {
			continue
		}
		if old.Tracked {
			edits = append(edits, name)
		} else {
			missing = append(missing, name)
		}
	}
	return edits, missing
}

// same reports whether two entries are equal. It only compares their times if a checksum is missing, because every
// checkout sets the time anew.
func (e Entry) same(o Entry) bool {
	sameContent := e.Content == o.Content
	lacksChecksum := e.Content == "" || o.Content == ""
	if e.Kind == File && lacksChecksum {
		sameContent = e.Size == o.Size && e.Modified == o.Modified
	}
	return sameContent && e.Kind == o.Kind && e.Mode == o.Mode && e.UID == o.UID && e.GID == o.GID
}

// Inherit copies owners, modes and empty directories from base to l, if they come from another checkout. Git doesn't
// store them.
func (l Listing) Inherit(base Listing) {
	hadFiles := map[string]bool{}
	for _, name := range slices.Backward(base.Names()) {
		hadFiles[path.Dir(name)] = hadFiles[path.Dir(name)] || hadFiles[name] || base.Entries[name].Kind != Dir
	}
	for _, name := range base.Names() {
		old, e := base.Entries[name], l.Entries[name]
		if old.Origin == l.Origin || old.Origin == "" {
			continue
		}
		wasEmptyDir := old.Kind == Dir && !hadFiles[name]
		hasParent := l.Entries[path.Dir(name)].Kind == Dir
		switch {
		case e.Kind == old.Kind:
			l.Entries[name] = e.withPermissionsOf(old)
		case e.Kind == "" && wasEmptyDir && hasParent:
			l.Entries[name] = old
		}
	}
}

// withPermissionsOf returns e with the owner and mode of old. A file keeps its executable bit, because Git carries it.
func (e Entry) withPermissionsOf(old Entry) Entry {
	executable := e.Mode&0o100 != 0
	e.Origin = old.Origin
	e.Mode = old.Mode
	e.UID, e.GID = old.UID, old.GID
	wasExecutable := old.Mode&0o100 != 0
	if e.Kind != File || executable == wasExecutable {
		return e
	}
	if executable {
		e.Mode |= (e.Mode & 0o444) >> 2 // Whoever may read the file may also execute it.
	} else {
		e.Mode &^= 0o111
	}
	return e
}

// Keep copies an entry and its parent directories from base to l. It skips the entry if l already has it, or if one of
// the parents is not a directory in l.
func (l Listing) Keep(base Listing, name string) {
	if l.Entries[name].Kind != "" {
		return
	}
	l.Keep(base, path.Dir(name))
	if l.Entries[path.Dir(name)].Kind == Dir {
		l.Entries[name] = base.Entries[name]
	}
}
