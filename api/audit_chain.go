package api

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"strings"
)

// AuditHead identifies the last entry of a hash chain. The zero value is the head of an empty chain.
type AuditHead struct {
	Seq  uint64
	Hash string
}

// hashField is the prefix of a line's last field. That field holds the SHA-256 of all preceding bytes, so a line can be
// verified without re-encoding the JSON.
const hashField = `,"Hash":"`

// Append links e to the chain. It returns e as a line of JSON without a newline, and the new head.
func (h AuditHead) Append(e AuditEntry) (line string, next AuditHead) {
	e.Seq = h.Seq + 1
	e.Prev = h.Hash
	e.Hash = ""
	b, _ := json.Marshal(e) // only fails for years beyond 9999, which Unix nanoseconds cannot represent
	body := strings.TrimSuffix(string(b), "}")
	next = AuditHead{Seq: e.Seq, Hash: hashOfLine(body)}
	return body + hashField + next.Hash + `"}`, next
}

// ParseAuditLine decodes a line that was returned by Append. ok is false if the line does not match its hash.
func ParseAuditLine(line string) (e AuditEntry, ok bool) {
	body, rest, _ := strings.Cut(line, hashField)
	ok = rest == hashOfLine(body)+`"}` && json.Unmarshal([]byte(line), &e) == nil
	return e, ok
}

func hashOfLine(body string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(body))) }

// Head returns the head of the chain that ends with e.
func (e *AuditEntry) Head() AuditHead { return AuditHead{Seq: e.Seq, Hash: e.Hash} }
