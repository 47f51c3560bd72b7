package docker

import (
	"errors"
	"net/netip"
	"os"
	"testing"

	"cube/client/driver"
)

func TestOnlyDockersResolvConfIsRewritten(t *testing.T) {
	t.Chdir(t.TempDir())
	err := errors.Join(os.Mkdir("id", 0o700), os.WriteFile("id/resolv.conf", nil, 0o600),
		os.WriteFile("volume", nil, 0o600), os.Symlink("../volume", "id/link"))
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]bool{"./id/resolv.conf": true, "./volume": false, "./id/link": false} {
		err := updateResolvConf("id", path, nil, &driver.DNS{Server: netip.MustParseAddr("198.18.0.1")})
		if content, _ := os.ReadFile(path); (len(content) > 0) != want {
			t.Errorf("%s contains %q (%v)", path, content, err)
		}
	}
}
