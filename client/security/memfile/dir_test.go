package memfile

import (
	"crypto/rand"
	"errors"
	"os"
	"strings"
	"testing"
)

func TestAttackPlantedDirectory(t *testing.T) {
	s := New(rand.Text())
	planted := "/dev/shm/" + s.prefix + "-planted"
	t.Cleanup(func() {
		for _, suffix := range []string{"-link", "-open", "-foreign"} {
			os.RemoveAll(planted + suffix)
		}
		s.Remove(1)
	})
	target := t.TempDir()
	err := errors.Join(os.Chmod(target, 0o700), os.Symlink(target, planted+"-link"), makeDirs(planted+"-open", 0o777))
	if os.Geteuid() == 0 {
		err = errors.Join(err, os.Mkdir(planted+"-foreign", 0o711), os.Chown(planted+"-foreign", 65534, 65534))
	}
	if err != nil {
		t.Fatal(err)
	}
	d, err := s.Open(Owner{Allocation: 1}, "", Mounted)
	if err != nil || strings.HasPrefix(d.path, planted) {
		t.Fatalf("Open = %+v, %v", d, err)
	}
	if got := d.Path("/secrets/../../../x"); !strings.HasPrefix(got, d.path) {
		t.Errorf("%s is outside %s", got, d.path)
	}
}
