package api

import (
	"fmt"
	"strings"
	"unicode"
)

// checkName checks that name is a valid DNS label (RFC 1123), since it is used in container names and DNS names.
func checkName(what, name string) error {
	if err := CheckName(name); err != nil {
		return Errorf(CodeInvalid, "%s %.80q %w", what, name, err)
	}
	return nil
}

// CheckName validates the name of a job, task or port. Callers should prefix the error with the name.
func CheckName(name string) error {
	switch {
	case name == "":
		return fmt.Errorf("must not be empty")
	case len(name) > MaxNameLength:
		return fmt.Errorf("must be at most %d characters, got %d", MaxNameLength, len(name))
	}
	for i := range len(name) {
		c := name[i]
		alphanumeric := (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9')
		innerHyphen := c == '-' && i > 0 && i < len(name)-1
		if !alphanumeric && !innerHyphen {
			return fmt.Errorf(
				"must contain only lowercase letters, digits and hyphens, and must not start or end with a hyphen")
		}
	}
	return nil
}

// CheckNamespace validates the name of a namespace.
func CheckNamespace(namespace string) error { return checkName("namespace", namespace) }

// CheckQualifiedName is like CheckName, but accepts a namespace prefix.
func CheckQualifiedName(name string) error {
	namespace, rest := SplitName(name)
	qualified := rest != name
	hasTwoParts := namespace != "" && rest != "" && !strings.Contains(rest, ":")
	if qualified && !hasTwoParts {
		return fmt.Errorf("must have the form name or namespace:name")
	}
	if err := CheckName(namespace); err != nil {
		return fmt.Errorf("has an invalid namespace: namespace names %w", err)
	}
	return CheckName(rest)
}

// CheckJobName validates the name of a job. Callers should prefix the error with the name.
func CheckJobName(name string) error {
	if ShortName(name) == "ns" {
		return fmt.Errorf("is reserved for namespaces in DNS names: choose another name")
	}
	return CheckQualifiedName(name)
}

// CheckAgentName validates the name of a node or server, and returns CodeInvalid if it is not allowed. Machines choose
// their own names, which appear in suggested commands that operators copy and paste. A name must therefore be a single
// shell word that can't be mistaken for a flag. An empty name is allowed.
func CheckAgentName(name string) error {
	const maxBytes = 128
	unsafe := func(c rune) bool {
		return !unicode.IsLetter(c) && !unicode.IsDigit(c) && !strings.ContainsRune("._-", c)
	}
	if len(name) > maxBytes || strings.HasPrefix(name, "-") || strings.ContainsFunc(name, unsafe) {
		return Errorf(CodeInvalid, "invalid name %.160q: use at most %d bytes of letters, digits, dots, underscores and hyphens, and don't start with a hyphen", name, maxBytes)
	}
	return nil
}
