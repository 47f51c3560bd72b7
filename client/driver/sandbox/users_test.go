package sandbox

import (
	"errors"
	"fmt"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

func TestAUserIDHasOneHolderUntilItExpires(t *testing.T) {
	u := sandboxUsers{dir: t.TempDir(), node: "n"}
	reserve := func(before ...error) int {
		t.Helper()
		id, err := u.reserve("shop")
		err = errors.Join(append(before, err)...)
		if err != nil {
			t.Fatal(err)
		}
		return id
	}
	first := reserve()
	if again := reserve(); again != first {
		t.Errorf("got ID %d, then %d", first, again)
	}
	link := fmt.Sprint(u.dir, "/", first)
	if reserve(os.Remove(link), os.Symlink("other", link)) == first {
		t.Error("got another job's ID")
	}
	longAgo := make([]unix.Timeval, 2)
	if reserve(unix.Lutimes(link, longAgo), unix.Lutimes(u.dir+"/"+expiredFile, longAgo)) != first {
		t.Error("the other job's ID didn't expire")
	}
}
