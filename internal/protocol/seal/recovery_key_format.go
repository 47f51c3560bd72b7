package seal

import (
	"encoding/hex"
	"errors"
	"regexp"
	"strings"
	"sync"
)

// recoveryPrefix lets people and secret scanners recognize a recovery key.
const recoveryPrefix = "cube-recovery-"

// RecoveryKey returns the key as text that a user can store in a password manager.
func (k *Key) RecoveryKey() string { return recoveryPrefix + hex.EncodeToString(k.raw) }

// ParseRecoveryKey is the inverse of Key.RecoveryKey. It ignores surrounding white space.
func ParseRecoveryKey(text string) (*Key, error) {
	digits, ok := strings.CutPrefix(strings.TrimSpace(text), recoveryPrefix)
	raw, err := hex.DecodeString(digits)
	if !ok || err != nil || len(raw) != KeySize {
		return nil, errors.New("a recovery key must consist of " + recoveryPrefix + " and 64 hexadecimal digits")
	}
	return ParseKey(raw)
}

// ContainsRecoveryKey reports whether any part of text looks like a recovery key.
func ContainsRecoveryKey(text string) bool {
	return strings.Contains(text, recoveryPrefix) && recoveryKeyRegexp().MatchString(text)
}

var recoveryKeyRegexp = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(recoveryPrefix + "[0-9a-f]{64}")
})
