package restic

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"net/http"
	"time"

	"golang.org/x/crypto/scrypt"
)

// keyFile has the master key, encrypted with a key that derives from the password.
type keyFile struct {
	Created time.Time `json:"created"`
	KDF     string    `json:"kdf"`
	N       int       `json:"N"`
	R       int       `json:"r"`
	P       int       `json:"p"`
	Salt    []byte    `json:"salt"`
	Data    []byte    `json:"data"`
}

// replaceKey gives a new repository a key file that opens at once. restic makes each of its runs spend half a second on
// the password, to slow down guessing, and has no option against that. A random password can't be guessed at any speed.
func (s *session) replaceKey(ctx context.Context) error {
	master, err := s.masterKey(ctx)
	if err != nil {
		return err
	}
	old, err := s.relay.list(ctx, "keys/")
	if err != nil {
		return err
	}
	file := keyFile{Created: time.Now(), KDF: "scrypt", N: 2, R: 1, P: 1, Salt: make([]byte, 64)}
	rand.Read(file.Salt)
	derived, err := scrypt.Key([]byte(s.password), file.Salt, file.N, file.R, file.P, 64)
	if err != nil {
		return err
	}
	opener := masterKey{Encrypt: derived[:32]}
	opener.MAC.K, opener.MAC.R = derived[32:48], derived[48:]
	text, _ := json.Marshal(master) // Neither type has anything that could fail.
	file.Data, err = opener.encrypt(text)
	if err != nil {
		return err
	}
	content, _ := json.Marshal(file)
	if _, err := s.relay.request(ctx, http.MethodPost, "keys/"+idOf(content), content); err != nil {
		return err
	}
	for _, key := range old {
		if _, err := s.relay.request(ctx, http.MethodDelete, "keys/"+key.Name, nil); err != nil {
			return err
		}
	}
	return nil
}
