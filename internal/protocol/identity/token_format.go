package identity

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"regexp"
	"strings"
	"sync"
)

// tokenPattern matches cube_PIN_SECRET, where the last eight characters of SECRET are a checksum. The fixed prefix lets
// secret scanners find leaked tokens.
const tokenPattern = `cube_[0-9a-z]{26}_[0-9a-z]{60}`

const checksumLength = 8 // in hexadecimal digits

var tokenRegexp = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(tokenPattern) })

// NewToken returns a random API token. The token includes the root CA's pin, so a client needs nothing else to verify a
// server.
func NewToken(pin string) string {
	var secret [32]byte
	rand.Read(secret[:]) // never fails
	return FormatToken(pin, secret)
}

// FormatToken is like NewToken for a secret that the caller has derived.
func FormatToken(pin string, secret [32]byte) string {
	return withChecksum("cube_" + pin + "_" + textEncoding.EncodeToString(secret[:]))
}

// TokenSecret is the inverse of FormatToken. ok is false if the token is malformed.
func TokenSecret(token string) (secret [32]byte, ok bool) {
	if _, err := TokenPin(token); err != nil {
		return secret, false
	}
	start := strings.LastIndexByte(token, '_') + 1
	raw, err := textEncoding.DecodeString(token[start : len(token)-checksumLength])
	copy(secret[:], raw)
	return secret, err == nil
}

func withChecksum(text string) string {
	return fmt.Sprintf("%s%08x", text, crc32.ChecksumIEEE([]byte(text)))
}

// TokenPin returns the root CA pin in a token. The error does not include the token.
func TokenPin(token string) (string, error) {
	wellFormed := token != "" && tokenRegexp().FindString(token) == token
	if !wellFormed || withChecksum(token[:len(token)-checksumLength]) != token {
		return "", errors.New("invalid token: copy the entire token, starting with cube_")
	}
	return strings.Split(token, "_")[1], nil
}

// IsPin reports whether text has the form of a root CA's pin.
func IsPin(text string) bool { return encodes(text, hashBytes) }

// HashToken returns the hash that the servers store in place of a token. Tokens are random, so a fast hash is enough.
func HashToken(token string) string {
	sum := sha256.Sum256([]byte(token))
	return hex.EncodeToString(sum[:])
}

// ContainsToken reports whether any part of text looks like a token.
func ContainsToken(text string) bool {
	return strings.Contains(text, "cube_") && tokenRegexp().MatchString(text)
}
