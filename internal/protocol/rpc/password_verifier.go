package rpc

import (
	"crypto/hmac"
	"crypto/sha256"
)

// PasswordVerifier lets an edge check a route's password without knowing it. The hash is a fast one, because any
// visitor can make the edge compute it. A fast hash is easy to attack, so the verifier is protected like a private key.
// It only travels in a CertificateSet.
type PasswordVerifier struct{ Salt, Hash []byte }

// NewPasswordVerifier returns the verifier for a password.
func NewPasswordVerifier(salt, password []byte) PasswordVerifier {
	mac := hmac.New(sha256.New, salt)
	mac.Write(password)
	return PasswordVerifier{Salt: salt, Hash: mac.Sum(nil)}
}

// Accepts reports in constant time whether the password is right. The zero value accepts none.
func (v PasswordVerifier) Accepts(password string) bool {
	return hmac.Equal(v.Hash, NewPasswordVerifier(v.Salt, []byte(password)).Hash)
}
