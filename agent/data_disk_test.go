package agent

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
)

func TestAgentDoesNotStartAnewOnAMountPoint(t *testing.T) {
	for name, test := range map[string]struct {
		dataDir, wanted, mounted, existing string
		refused                            bool
	}{
		"no disk of its own":       {"disk/cube", "other", "", "", false},
		"mounted":                  {"disk/cube", "disk", "disk", "", false},
		"not mounted":              {"disk/cube", "disk", "", "", true},
		"behind a link":            {"link/cube", "disk", "", "", true},
		"only the server's":        {"disk", "disk/server", "", "disk/client/identity.json", true},
		"in use without that disk": {"disk", "disk", "", "disk/server/identity.json", false},
	} {
		root := withoutLinks(t.TempDir())
		line := func(point string) *fstest.MapFile {
			return &fstest.MapFile{Data: []byte("/dev/vdb " + filepath.Join(root, point) + " ext4 nofail 0 2\n")}
		}
		files := fstest.MapFS{"fstab": line(test.wanted), "mounts": line(test.mounted), "disk": {Mode: os.ModeDir},
			"link": {Mode: os.ModeSymlink, Data: []byte("disk")}}
		if test.existing != "" {
			files[test.existing] = &fstest.MapFile{}
		}
		if err := os.CopyFS(root, files); err != nil {
			t.Fatal(err)
		}
		err := checkDataDisk(filepath.Join(root, test.dataDir), root+"/fstab", root+"/mounts")
		if (err != nil) != test.refused || (err != nil && !strings.Contains(err.Error(), "mount "+root+"/disk")) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestAgentRemembersADiskThatWasMountedByHand(t *testing.T) {
	root := withoutLinks(t.TempDir())
	data, used, mounted := root+"/my disk/cube", root+"/used", root+"/mounts"
	if err := os.WriteFile(mounted, []byte("/dev/vdb "+root+`/my\040disk ext4`), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := recordDataDisk(data, used, mounted); err != nil {
		t.Fatal(err)
	}
	if err := checkDataDisk(data, used, mounted); err != nil {
		t.Error(err)
	}
	if checkDataDisk(data, used, os.DevNull) == nil {
		t.Error("the agent starts without its disk")
	}
}
