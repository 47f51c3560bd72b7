package identity

import (
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"cube/api"
	"cube/internal/lib/atomicfile"
	"cube/internal/model"
)

// FileName is the name of the credentials file in the data directory of a server or client.
const FileName = "identity.json"

type credentialsFile struct {
	ID          string
	PrivateKey  []byte
	Credentials *model.MemberCredentials `json:",omitempty"` // nil until the agent has joined
}

// Open loads the credentials in dir. It creates a new key if there is none, or if a client's ID has changed. id is
// ignored for servers; see ServerID.
func Open(dir string, role api.Role, id string) (*Credentials, error) {
	path := filepath.Join(dir, FileName)
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return Create(dir, role, id)
	}
	if err != nil {
		return nil, fmt.Errorf("failed to read the %s's key: %w", role, err)
	}
	c, err := parseFile(b, role)
	switch {
	case err != nil && role == api.RoleClient:
		return nil, fmt.Errorf("%s is corrupt (%w). Restore the file, or start with -new-identity", path, err)
	case err != nil:
		return nil, fmt.Errorf("%s is corrupt (%w). Restore the file, or move %s aside to join as a new server",
			path, err, dir)
	case role == api.RoleClient && c.Self().ID != id:
		return Create(dir, role, id)
	}
	c.path = path
	return c, nil
}

// Load is like Open, but never writes to the directory.
func Load(dir string, role api.Role) (*Credentials, error) {
	b, err := os.ReadFile(filepath.Join(dir, FileName))
	if err != nil {
		return nil, err
	}
	return parseFile(b, role)
}

// Create is like Open, but always creates a new key.
func Create(dir string, role api.Role, id string) (*Credentials, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("failed to create %s data directory: %w", role, err)
	}
	c, err := New(role, id)
	if err != nil {
		return nil, err
	}
	c.path = filepath.Join(dir, FileName)
	return c, c.save(c.Self().ID, nil)
}

func parseFile(b []byte, role api.Role) (*Credentials, error) {
	var f credentialsFile
	if err := json.Unmarshal(b, &f); err != nil {
		return nil, err
	}
	key, err := x509.ParseECPrivateKey(f.PrivateKey)
	if err != nil {
		return nil, errors.New("invalid private key")
	}
	c, err := selfSigned(role, f.ID, key)
	if err != nil || f.Credentials == nil {
		return c, err
	}
	return c, c.Install(f.Credentials)
}

func (c *Credentials) save(id string, m *model.MemberCredentials) error {
	if c.path == "" {
		return nil
	}
	key, err := x509.MarshalECPrivateKey(c.key)
	if err != nil {
		return err
	}
	b, err := json.Marshal(credentialsFile{ID: id, PrivateKey: key, Credentials: m})
	if err != nil {
		return err
	}
	return atomicfile.Write(c.path, b)
}
