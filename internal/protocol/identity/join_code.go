package identity

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"strings"

	"cube/api"
	"cube/internal/model"
)

const (
	codeLength = 12 // in characters; each character encodes 5 bits
	// codeRounds slows down brute-force attacks. Recovering the code from a ticket takes about 2^76 hashes, and the
	// code is only valid for a few minutes.
	codeRounds = 1 << 16
)

// JoinCode lets a new machine and a cluster verify each other. The user copies the twelve-character code from the
// machine to a server.
//
// The code is a hash of the cluster's root CA, the machine's key and role, and a random receipt. The code therefore
// can't be used to admit any other machine. The machine sends a ticket, which is the receipt encrypted with the code. A
// server can only return the receipt after a user has entered the code there, so an impostor can't pretend to have
// accepted the machine.
type JoinCode struct {
	Text    string // shown to the user
	Ticket  []byte // sent to the server
	receipt []byte
}

// NewJoinCode returns a random code for joining the cluster with the given root CA pin.
func NewJoinCode(pin string, role api.Role, publicKey []byte) (*JoinCode, error) {
	c := &JoinCode{receipt: make([]byte, sha256.Size)}
	rand.Read(c.receipt) // never fails
	code := codeFor(pin, role, publicKey, c.receipt)
	entered, err := EnterCode(code, pin)
	if err != nil {
		return nil, err
	}
	c.Text = code[:4] + "-" + code[4:8] + "-" + code[8:]
	c.Ticket = entered.mask(publicKey, c.receipt)
	return c, nil
}

// ConfirmedBy reports whether the server that sent the receipt knows the code.
func (c *JoinCode) ConfirmedBy(receipt []byte) bool { return hmac.Equal(c.receipt, receipt) }

func codeFor(pin string, role api.Role, publicKey, receipt []byte) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "cube join code %s %s %x %x", pin, role, publicKey, receipt))
	return textEncoding.EncodeToString(sum[:])[:codeLength]
}

// EnteredCode is a code that a user has entered on a server.
type EnteredCode struct {
	code, pin string
	key       []byte
}

// EnterCode parses a code for the cluster with the given root CA pin. It ignores case and dashes, and corrects letters
// that look like digits.
func EnterCode(text, pin string) (*EnteredCode, error) {
	code := canonicalCode(text)
	if len(code) != codeLength {
		return nil, api.Errorf(api.CodeInvalid,
			"invalid code: enter the code shown by the agent on the new machine, such as k7fd-29qa-xtmw")
	}
	key, err := pbkdf2.Key(sha256.New, code, []byte(pin), codeRounds, sha256.Size)
	return &EnteredCode{code: code, pin: pin, key: key}, err
}

func canonicalCode(text string) string {
	return strings.NewReplacer("-", "", " ", "", "o", "0", "i", "1", "l", "1").Replace(strings.ToLower(text))
}

// Match reports whether the code belongs to the given applicant and, if so, returns the receipt to send to it.
func (e *EnteredCode) Match(a *model.Applicant) (receipt []byte, ok bool) {
	if len(a.Ticket) != sha256.Size {
		return nil, false
	}
	receipt = e.mask(a.PublicKey, a.Ticket)
	code := codeFor(e.pin, a.Role, a.PublicKey, receipt)
	if !hmac.Equal([]byte(code), []byte(e.code)) {
		return nil, false
	}
	return receipt, true
}

// mask converts a receipt to a ticket, and vice versa.
func (e *EnteredCode) mask(publicKey, data []byte) []byte {
	mac := hmac.New(sha256.New, e.key)
	mac.Write(publicKey)
	out := mac.Sum(nil)
	subtle.XORBytes(out, out, data)
	return out
}
