package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/api/rest"
	"cube/internal/lib/stored"
)

// SavedLogin is an entry in the file that 'cube login' writes. The file has one entry per cluster, newest first.
type SavedLogin struct {
	Address string
	Servers []string `json:",omitempty"` // tried if Address is unreachable
	Cluster string
	Pin     string // updated when the root CA is rotated, unlike the pin in the token
	Token   string
	Expires time.Time `json:",omitzero"` // only set for single sign-on
}

// loginFormat has the changes to SavedLogin. Each entry has its own number.
var loginFormat stored.Format

func (m *Meta) loginFile() string { return m.userFile("logins.json") }

// userFile returns the path of one of the user's own files, or "" if the user has no home directory.
func (m *Meta) userFile(name string) string {
	places := []struct{ variable, subdirectory string }{{"XDG_CONFIG_HOME", ""}, {"APPDATA", ""}, {"HOME", ".config"}}
	for _, place := range places {
		if base := m.Getenv(place.variable); filepath.IsAbs(base) {
			return filepath.Join(base, place.subdirectory, "cube", name)
		}
	}
	return ""
}

// LoadLogins returns the saved logins, newest first. A missing file is no error.
func (m *Meta) LoadLogins() (logins []SavedLogin, err error) {
	path := m.loginFile()
	if _, err := os.Stat(path); err != nil {
		return nil, nil // This also happens if HOME points to another user's directory, as it can after su.
	}
	text, err := os.ReadFile(path)
	if err == nil {
		logins, err = decodeLogins(text)
	}
	if errors.Is(err, stored.ErrNewer) {
		return nil, fmt.Errorf("failed to read %s: %w. Upgrade the cube command", path, err)
	}
	if err != nil {
		return nil, fmt.Errorf("failed to read %s (%w): delete it and log in again", path, PlainPathError(err))
	}
	return logins, nil
}

func decodeLogins(text []byte) ([]SavedLogin, error) {
	var entries []json.RawMessage
	if err := json.Unmarshal(text, &entries); err != nil {
		return nil, err
	}
	logins := make([]SavedLogin, len(entries))
	for i, entry := range entries {
		if _, err := loginFormat.Unmarshal(entry, &logins[i]); err != nil {
			return nil, err
		}
	}
	return logins, nil
}

func encodeLogins(logins []SavedLogin) (text string, err error) {
	entries := make([]json.RawMessage, len(logins))
	for i, login := range logins {
		entries[i], err = loginFormat.Marshal(loginFormat.Latest(), login)
		if err != nil {
			return "", err
		}
	}
	return WriteJSON(entries, "  ")
}

// SaveLogins atomically replaces the login file. Only the file's owner can read it.
func (m *Meta) SaveLogins(logins []SavedLogin) error {
	path := m.loginFile()
	if path == "" {
		return errors.New("cannot save the login because neither HOME nor XDG_CONFIG_HOME is set")
	}
	text, err := encodeLogins(logins)
	if err == nil {
		err = os.MkdirAll(filepath.Dir(path), 0o700)
	}
	if err == nil {
		_, err = SaveFile(path, strings.NewReader(text+"\n"))
	}
	if err != nil {
		return fmt.Errorf("failed to write %s: %w", path, PlainPathError(err))
	}
	return nil
}

// SaveRecoveryKey stores a cluster's key beside the logins, where no project can take it along. It returns the path.
func (m *Meta) SaveRecoveryKey(cluster, key string) (path string, _ error) {
	path = m.userFile(fmt.Sprintf("recovery-%.8s.key", url.PathEscape(cluster)))
	if path == "" {
		return "", errors.New("neither HOME nor XDG_CONFIG_HOME is set")
	}
	err := os.MkdirAll(filepath.Dir(path), 0o700)
	if err == nil {
		_, err = SaveFile(path, strings.NewReader(key+"\n"))
	}
	return path, err
}

// updatePin saves a cluster's new pin, so that the cluster's previous root CA is no longer trusted. Errors are ignored,
// because the next command tries again.
func (m *Meta) updatePin(cluster, pin string) {
	logins, _ := m.LoadLogins()
	if login := findLogin(logins, func(l SavedLogin) bool { return l.Cluster == cluster }); login != nil {
		login.Pin = pin
		_ = m.SaveLogins(logins)
	}
}

// loginConnection is a client that uses the saved login for a cluster.
type loginConnection struct {
	cluster string
	client  api.Cluster
}

// UseLogin makes the login for a cluster the latest, and returns a client with it. If none of the login's servers
// answers, the client tries address.
func (m *Meta) UseLogin(cluster, address string) (api.Cluster, error) {
	logins, err := m.LoadLogins()
	if err != nil {
		return nil, err
	}
	login := findLogin(logins, func(l SavedLogin) bool { return l.Cluster == cluster })
	if login == nil {
		return nil, errors.New("there is no login for the cluster")
	}
	if err := m.SaveLogins(slices.Insert(WithoutLogin(logins, cluster), 0, *login)); err != nil {
		return nil, err
	}
	login.Servers = append(login.Servers, net.JoinHostPort(address, "5556"))
	client, err := m.LoginClient(*login, "")
	if err != nil {
		return nil, err
	}
	m.usedLogin.Store(&loginConnection{cluster: cluster, client: client})
	return client, nil
}

// updateLoginServers saves the cluster's current servers, so that the login can fail over to those that joined after it
// was made. Errors are ignored, because the next command tries again.
func (m *Meta) updateLoginServers(ctx context.Context) {
	used := m.usedLogin.Load()
	if used == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	peers, err := used.client.RaftPeers(ctx)
	if err != nil || len(peers) == 0 {
		return
	}
	var servers []string
	for _, p := range peers {
		if _, _, err := net.SplitHostPort(p.Address); err == nil { // a replaced server has only a placeholder
			servers = append(servers, p.Address)
		}
	}
	logins, _ := m.LoadLogins()
	login := findLogin(logins, func(l SavedLogin) bool { return l.Cluster == used.cluster })
	if login != nil && !slices.Equal(login.Servers, servers) {
		login.Servers = servers
		_ = m.SaveLogins(logins)
	}
}

func findLogin(logins []SavedLogin, match func(SavedLogin) bool) *SavedLogin {
	if i := slices.IndexFunc(logins, match); i >= 0 {
		return &logins[i]
	}
	return nil
}

// LoginForAddress finds a login by its address, treating equivalent addresses as equal.
func LoginForAddress(logins []SavedLogin, address string) *SavedLogin {
	return findLogin(logins, func(l SavedLogin) bool {
		c, err := rest.NewTokenClient(address, rest.Credential{Secret: l.Token, Pin: l.Pin})
		if err != nil {
			return false
		}
		return address != "" && l.Address == c.Address()
	})
}

// WithoutLogin returns a copy of logins without the one for the given cluster.
func WithoutLogin(logins []SavedLogin, cluster string) []SavedLogin {
	return slices.DeleteFunc(slices.Clone(logins), func(l SavedLogin) bool { return l.Cluster == cluster })
}
