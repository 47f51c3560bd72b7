package command

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/api/rest"
)

// savedLogin is an entry in the file that 'cube login' writes. The file has one entry per cluster, newest first.
type savedLogin struct {
	Address string
	Servers []string `json:",omitempty"` // tried if Address is unreachable
	Cluster string
	Pin     string // updated when the root CA is rotated, unlike the pin in the token
	Token   string
	Expires time.Time `json:",omitzero"` // only set for single sign-on
}

// loginFile returns the path of the login file, or "" if the user has no home directory.
func (m *Meta) loginFile() string {
	for _, dir := range [][2]string{{"XDG_CONFIG_HOME", ""}, {"APPDATA", ""}, {"HOME", ".config"}} {
		if base := m.Getenv(dir[0]); filepath.IsAbs(base) {
			return filepath.Join(base, dir[1], "cube", "logins.json")
		}
	}
	return ""
}

func (m *Meta) loadLogins() (logins []savedLogin, err error) {
	path := m.loginFile()
	if _, err := os.Stat(path); err != nil {
		return nil, nil // This also happens if HOME points to another user's directory, as it can after su.
	}
	text, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(text, &logins)
	}
	if err != nil {
		return nil, fmt.Errorf("failed to read %s (%w): delete it and log in again", path, plainPathError(err))
	}
	return logins, nil
}

// saveLogins atomically replaces the login file. Only the file's owner can read it.
func (m *Meta) saveLogins(logins []savedLogin) error {
	path := m.loginFile()
	if path == "" {
		return errors.New("cannot save the login because neither HOME nor XDG_CONFIG_HOME is set")
	}
	text, err := writeJSON(append([]savedLogin{}, logins...), "  ")
	if err == nil {
		err = os.MkdirAll(filepath.Dir(path), 0o700)
	}
	if err == nil {
		_, err = saveFile(path, strings.NewReader(text+"\n"))
	}
	if err != nil {
		return fmt.Errorf("failed to write %s: %w", path, plainPathError(err))
	}
	return nil
}

// updatePin saves a cluster's new pin, so that the cluster's previous root CA is no longer trusted. Errors are ignored,
// because the next command tries again.
func (m *Meta) updatePin(cluster, pin string) {
	logins, _ := m.loadLogins()
	if login := findLogin(logins, func(l savedLogin) bool { return l.Cluster == cluster }); login != nil {
		login.Pin = pin
		_ = m.saveLogins(logins)
	}
}

// loginConnection is a client that uses the saved login for a cluster.
type loginConnection struct {
	cluster string
	client  api.Cluster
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
	logins, _ := m.loadLogins()
	login := findLogin(logins, func(l savedLogin) bool { return l.Cluster == used.cluster })
	if login != nil && !slices.Equal(login.Servers, servers) {
		login.Servers = servers
		_ = m.saveLogins(logins)
	}
}

func findLogin(logins []savedLogin, match func(savedLogin) bool) *savedLogin {
	if i := slices.IndexFunc(logins, match); i >= 0 {
		return &logins[i]
	}
	return nil
}

// loginForAddress finds a login by its address, treating equivalent addresses as equal.
func loginForAddress(logins []savedLogin, address string) *savedLogin {
	return findLogin(logins, func(l savedLogin) bool {
		c, err := rest.NewTokenClient(address, rest.Credential{Secret: l.Token, Pin: l.Pin})
		return address != "" && err == nil && l.Address == c.Address()
	})
}

func withoutLogin(logins []savedLogin, cluster string) []savedLogin {
	return slices.DeleteFunc(slices.Clone(logins), func(l savedLogin) bool { return l.Cluster == cluster })
}
