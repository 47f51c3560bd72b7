package seed

import (
	"maps"
	"path"
	"slices"
	"strings"
)

// HasFiles reports whether there are files at or below a path, other than those that keep a directory in Git.
func (l Listing) HasFiles(dir string) bool {
	placeholders := []string{".gitkeep", ".keep", ".gitignore", ".DS_Store"}
	for name, e := range l.Entries {
		if e.Kind != Dir && within(name, dir) && !slices.Contains(placeholders, path.Base(name)) {
			return true
		}
	}
	return false
}

func within(name, dir string) bool { return dir == "." || strings.HasPrefix(name+"/", dir+"/") }

// Follow returns the listing that comes after base, where l is what this computer has. It only differs from base by
// what a user has done on purpose. Another checkout has other owners and modes, and lacks the data that Git doesn't
// carry. mounted lists the paths that tasks mount: if one has lost all its files, that was a cleanup and not an edit.
//
// kept lists the files that stay although they are newly missing from l.
func (l Listing) Follow(base Listing, mounted []string) (next Listing, kept []string) {
	next = l
	next.Entries = maps.Clone(l.Entries)
	cleaned := slices.DeleteFunc(slices.Clone(mounted), func(dir string) bool {
		return l.HasFiles(dir) || !base.HasFiles(dir)
	})
	emptied := map[string]bool{} // the directories that have lost files
	for _, name := range slices.Backward(base.Names()) {
		old, e := base.Entries[name], l.Entries[name]
		cleanup := slices.ContainsFunc(cleaned, func(dir string) bool { return within(name, dir) })
		switch {
		case e.Kind == old.Kind:
			if cleanup || (old.Origin != l.Origin && old.Origin != "") {
				next.Entries[name] = e.withPermissionsOf(old)
			}
		case e.Kind != "":
		case emptied[name], !l.hasRoomFor(name), !cleanup && l.deletes(old, base):
			emptied[path.Dir(name)] = true
		default:
			if old.Kind != Dir && !old.Absent {
				kept = append(kept, name)
			}
			next.inherit(base, name)
		}
	}
	slices.Sort(kept)
	return next, kept
}

// deletes reports whether the user has deleted an entry of base that l lacks.
func (l Listing) deletes(old Entry, base Listing) bool {
	wasHere := old.Origin == l.Origin || (base.Origin == l.Origin && !old.Absent)
	return old.Kind != Dir && (old.Tracked || (wasHere && !old.Ignored))
}

// hasRoomFor reports false if one of the path's directories has become something else.
func (l Listing) hasRoomFor(name string) bool {
	for ; name != "."; name = path.Dir(name) {
		if kind := l.Entries[name].Kind; kind != "" {
			return kind == Dir
		}
	}
	return true
}

// inherit takes over an entry, with the directories that lead to it.
func (l Listing) inherit(base Listing, name string) {
	for ; l.Entries[name].Kind == ""; name = path.Dir(name) {
		e := base.Entries[name]
		e.Absent = e.Kind != Dir
		l.Entries[name] = e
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
