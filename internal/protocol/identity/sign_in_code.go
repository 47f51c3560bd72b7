package identity

import "crypto/rand"

// NewSignInCode returns a random code that is short enough to type, such as k7fd-29qa-xtmw-4hc8. The code has 80 bits,
// so it can't be guessed before it expires. This holds even for an offline attack on the hash in the audit log.
func NewSignInCode() string {
	var secret [10]byte
	rand.Read(secret[:]) // never fails
	code := textEncoding.EncodeToString(secret[:])
	return code[:4] + "-" + code[4:8] + "-" + code[8:12] + "-" + code[12:]
}

// HashSignInCode is like HashToken. It ignores case and dashes, and corrects letters that look like digits.
func HashSignInCode(text string) string { return HashToken(canonicalCode(text)) }
