package cli

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"cube/internal/lib/stored"
	"cube/internal/test/storedtest"
)

func TestStoredFields(t *testing.T) {
	storedtest.CheckFormat(t, "login", loginFormat, SavedLogin{})
}

func TestLoginsOfOtherBuilds(t *testing.T) {
	home := t.TempDir()
	m := &Meta{Getenv: func(string) string { return home }}
	load := func(text []byte) ([]SavedLogin, error) {
		file := m.loginFile()
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, text, 0o600)); err != nil {
			t.Fatal(err)
		}
		return m.LoadLogins()
	}
	released, err := os.ReadFile("testdata/logins-21961ab5.json")
	if err != nil {
		t.Fatal(err)
	}
	const pin = "0z3cazd82trfajhxpkrfb59yzw"
	want := []SavedLogin{{Address: "https://10.77.0.1:5556", Servers: []string{"10.77.0.1:5556"}, Pin: pin,
		Cluster: "b45900c303c221d11bed843d58966283",
		Token:   "cube_" + pin + "_91ne29gqpcy09qs8wxhv7nx3qym84x3zw45hc1ddzv5m27nadv2geed240f3"}}
	if got, err := load(released); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
	_, err = load([]byte(`[{"Format":99}]`))
	if !errors.Is(err, stored.ErrNewer) || strings.Contains(err.Error(), "delete") {
		t.Errorf("a newer login: %v", err)
	}
}
