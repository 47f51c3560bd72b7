package identity

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"strings"
)

const (
	invitationPrefix = "cube1"
	reusableSuffix   = "-multi"
	secretBytes      = 16
)

// Invitation contains the information needed to verify a cluster and join it. Its text form is cube1-PIN-SECRET.
type Invitation struct {
	Pin    string // identifies the root CA; verify the server with it before sending the secret
	Secret string
	// Reusable marks an invitation that remains valid after its first use, and so must not be put on a command line.
	Reusable bool
}

// NewInvitation returns a random invitation to the cluster with the given root CA pin.
func NewInvitation(pin string) Invitation {
	var secret [secretBytes]byte
	rand.Read(secret[:]) // never fails
	return Invitation{Pin: pin, Secret: textEncoding.EncodeToString(secret[:])}
}

// ParseInvitation is the inverse of Invitation.String. The error does not include the input.
func ParseInvitation(text string) (Invitation, error) {
	text, reusable := strings.CutSuffix(strings.TrimSpace(text), reusableSuffix)
	parts := strings.Split(text, "-")
	hasForm := len(parts) == 3 && parts[0] == invitationPrefix
	if !hasForm || !encodes(parts[1], hashBytes) || !encodes(parts[2], secretBytes) {
		return Invitation{}, errors.New("invalid invitation: copy the entire string, starting with " + invitationPrefix)
	}
	return Invitation{Pin: parts[1], Secret: parts[2], Reusable: reusable}, nil
}

func encodes(text string, size int) bool {
	b, err := textEncoding.DecodeString(text)
	return err == nil && len(b) == size
}

func (i Invitation) String() string {
	text := invitationPrefix + "-" + i.Pin + "-" + i.Secret
	if i.Reusable {
		text += reusableSuffix
	}
	return text
}

// Hash returns the hash that the servers store in place of the secret.
func (i Invitation) Hash() string {
	sum := sha256.Sum256([]byte(i.Secret))
	return hex.EncodeToString(sum[:])
}
