package docker

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/network"

	"cube/api"
	"cube/client/driver"
)

// driverFor returns a driver whose engine is the handler. A real engine can't be made to give these answers.
func driverFor(t *testing.T, engine http.HandlerFunc) *Driver {
	server := httptest.NewServer(engine)
	t.Cleanup(server.Close)
	t.Setenv("DOCKER_HOST", "tcp://"+server.Listener.Addr().String())
	d, err := New(Config{DataDir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { d.Close() })
	return d
}

func TestBridgeIsOnlyLeftOpenIfTheEngineCannotCloseIt(t *testing.T) {
	for refusal, want := range map[string][]string{
		"database is locked": {"false"},
		"Failed to Setup IP tables: another app is currently holding the xtables lock":    {"false"},
		"unsupported bridge network option " + optionICC:                                  {"false", ""},
		"cannot restrict inter-container communication or run without the userland proxy": {"false", ""},
		"open /proc/sys/net/bridge/bridge-nf-call-iptables: read-only file system":        {"false", ""},
	} {
		var asked []string // the option in each request
		d := driverFor(t, func(w http.ResponseWriter, r *http.Request) {
			if strings.HasSuffix(r.URL.Path, "/networks/create") {
				var request network.CreateRequest
				if err := json.NewDecoder(r.Body).Decode(&request); err != nil {
					t.Error(err)
				}
				asked = append(asked, request.Options[optionICC])
				if len(asked) == 1 {
					http.Error(w, refusal, http.StatusInternalServerError)
					return
				}
			}
			fmt.Fprint(w, "{}")
		})
		bridge := &driver.Bridge{Name: "cube0", Subnet: netip.MustParsePrefix("10.82.0.0/24")}
		err := d.createNetwork(t.Context(), bridge)
		if created := len(want) == 2; !slices.Equal(asked, want) || (err == nil) != created {
			t.Errorf("after %q, the driver asked for %q, want %q: %v", refusal, asked, want, err)
		}
	}
}

func TestPortOfARootlessEngineIsNotJudged(t *testing.T) {
	d := driverFor(t, func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"SecurityOptions": ["name=rootless"]}`)
	})
	if found, err := d.portConflict(t.Context(), api.Port{Static: 8080}); found != nil || err != nil {
		t.Errorf("got %+v, %v", found, err)
	}
}
