package docker

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"cube/api"
)

// driverWithAnswer returns a driver whose engine answers every request with the same JSON.
func driverWithAnswer(t *testing.T, answer string) *Driver {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Api-Version", "1.41")
		w.Write([]byte(answer))
	}))
	t.Cleanup(server.Close)
	t.Setenv("DOCKER_HOST", "tcp://"+server.Listener.Addr().String())
	t.Setenv("DOCKER_API_VERSION", "")
	d, err := New(Config{DataDir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { d.Close() })
	return d
}

func TestUsernsRemapIsNamed(t *testing.T) {
	for option, remaps := range map[string]bool{"name=userns": true, "name=cgroupns": false} {
		d := driverWithAnswer(t, `{"OSType": "linux", "SecurityOptions": ["`+option+`"]}`)
		info := d.Fingerprint(t.Context())
		if !info.Healthy || (info.Attributes[api.AttributeUsernsRemap] != "") != remaps {
			t.Errorf("%s: got %+v", option, info)
		}
		for text, related := range map[string]bool{
			"Container ID 201000 cannot be mapped to a host ID":                          true,
			"cannot share the host's network namespace when user namespaces are enabled": true,
			"executable file not found":                                                  false,
		} {
			err := d.blameUsernsRemap(t.Context(), retryableFailure(errors.New(text)))
			if strings.Contains(err.Error(), "userns-remap") != (remaps && related) {
				t.Errorf("%s: got %v", option, err)
			}
		}
	}
}
