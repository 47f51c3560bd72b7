package identity

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"cube/api"
	"cube/internal/lib/signal"
	"cube/internal/model"
	"cube/internal/protocol/seal"
)

// ErrNotSaved means that new credentials are in use, but could not be written to disk.
var ErrNotSaved = errors.New("failed to save the new certificate")

// unjoined is the cluster ID in the self-signed certificate that an agent uses until it has joined.
const unjoined = "none"

// Credentials holds the private key, certificate and gossip keys of a server or client. It is safe for concurrent use.
type Credentials struct {
	// Changed is notified after each call to Install.
	Changed signal.Broadcast

	path string // "" if the credentials are only kept in memory
	key  *ecdsa.PrivateKey

	installing sync.Mutex // keeps the file in sync with the current field
	current    atomic.Pointer[installed]
}

// installed is the parsed form of model.MemberCredentials.
type installed struct {
	self        Peer
	certificate tls.Certificate
	gossipKeys  []*seal.Key
}

// New returns in-memory credentials with a newly generated key. id is ignored for servers; see ServerID.
func New(role api.Role, id string) (*Credentials, error) {
	key, err := newKey()
	if err != nil {
		return nil, err
	}
	return selfSigned(role, id, key)
}

func selfSigned(role api.Role, id string, key *ecdsa.PrivateKey) (*Credentials, error) {
	public, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		return nil, err
	}
	if role == api.RoleServer {
		id = ServerID(public)
	}
	template := Subject{Cluster: unjoined, Role: role, ID: id}.template(time.Now())
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	c := &Credentials{key: key}
	return c, c.Install(&model.MemberCredentials{Chain: [][]byte{der}})
}

// Install replaces the certificate and the gossip keys, which must come from a verified server. If they can't be saved,
// Install returns ErrNotSaved but uses them anyway, so that a full disk doesn't disconnect the agent.
func (c *Credentials) Install(m *model.MemberCredentials) error {
	next := &installed{certificate: tls.Certificate{Certificate: m.Chain, PrivateKey: c.key}}
	chain, err := x509.ParseCertificates(bytes.Join(m.Chain, nil))
	if err == nil {
		next.self, err = newPeer(chain)
	}
	if err != nil {
		return fmt.Errorf("invalid certificate: %w", err)
	}
	if !c.key.PublicKey.Equal(chain[0].PublicKey) {
		return errors.New("the certificate was issued for a different key")
	}
	next.certificate.Leaf = chain[0]
	for _, raw := range m.GossipKeys {
		key, err := seal.ParseKey(raw)
		if err != nil {
			return fmt.Errorf("invalid gossip key: %w", err)
		}
		next.gossipKeys = append(next.gossipKeys, key)
	}

	c.installing.Lock()
	defer c.installing.Unlock()
	err = c.save(next.self.ID, m)
	if err != nil {
		err = fmt.Errorf("%w: %w", ErrNotSaved, err)
	}
	c.current.Store(next)
	c.Changed.Notify()
	return err
}

// InstallGossipKeys is like Install, but keeps the certificate.
func (c *Credentials) InstallGossipKeys(keys [][]byte) error {
	return c.Install(&model.MemberCredentials{Chain: c.certificate().Certificate, GossipKeys: keys})
}

// Self returns this agent's identity as seen by its peers.
func (c *Credentials) Self() Peer { return c.current.Load().self }

// Joined reports whether a cluster has issued a certificate to this agent. The certificate may have expired.
func (c *Credentials) Joined() bool { return len(c.Self().chain) > 1 }

// VerifyServer checks that p is a server of this agent's cluster.
func (c *Credentials) VerifyServer(p Peer) error {
	return p.VerifyServer(c.Self().RootPin(), time.Now())
}

// GossipKeys returns the gossip keys, starting with the key used for encryption. It returns nil until the agent has
// joined.
func (c *Credentials) GossipKeys() []*seal.Key { return c.current.Load().gossipKeys }

// Unwrap decrypts a key that was wrapped for this agent's public key.
func (c *Credentials) Unwrap(wrapped []byte) (*seal.Key, error) { return seal.Unwrap(wrapped, c.key) }

// DeriveKey returns a key for encrypting local data. It depends only on the purpose and on this agent's private key.
func (c *Credentials) DeriveKey(purpose string) (*seal.Key, error) {
	secret, err := c.key.Bytes()
	if err == nil {
		secret, err = hkdf.Key(sha256.New, secret, nil, "cube local key: "+purpose, seal.KeySize)
	}
	if err != nil {
		return nil, err
	}
	return seal.ParseKey(secret)
}

func (c *Credentials) certificate() *tls.Certificate { return &c.current.Load().certificate }
