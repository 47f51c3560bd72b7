package command

import "testing"

func TestSplitRemotePath(t *testing.T) {
	for arg, want := range map[string][2]string{
		"web:/a:b": {"web", "/a:b"}, "shop/db:dump": {"shop/db", "dump"}, "prod:shop/db:/a": {"prod:shop/db", "/a"},
		"web:": {"web", "."}, "./a:b": {"", "./a:b"}, "/a:b": {"", "/a:b"}, "file": {"", "file"},
	} {
		if name, path := splitRemotePath(arg); [2]string{name, path} != want {
			t.Errorf("%s: got %q and %q, want %q", arg, name, path, want)
		}
	}
}
