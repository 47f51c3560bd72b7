package api

import (
	"strings"
	"unicode"
)

// MaxCommitSubject is the maximum length of Commit.Subject, in bytes.
const MaxCommitSubject = 200

// Commit is the Git commit that a task file was submitted from, according to the submitter. It is not part of a job's
// specification, so a new commit alone creates no version.
type Commit struct {
	Hash    string // required
	Subject string `json:",omitempty"`
	Dirty   bool   `json:",omitempty"` // there were uncommitted changes
}

// Check validates a submitted commit, which may be nil.
func (c *Commit) Check() error {
	if c == nil {
		return nil
	}
	fullLength := len(c.Hash) == 40 || len(c.Hash) == 64 // SHA-1 or SHA-256
	switch {
	case !fullLength || strings.Trim(c.Hash, "0123456789abcdef") != "":
		return Errorf(CodeInvalid, "invalid commit hash %.80q: use the output of 'git rev-parse HEAD'", c.Hash)
	case len(c.Subject) > MaxCommitSubject || strings.ContainsFunc(c.Subject, unicode.IsControl):
		return Errorf(CodeInvalid, "the commit's subject must be one line of at most %d bytes", MaxCommitSubject)
	}
	return nil
}
