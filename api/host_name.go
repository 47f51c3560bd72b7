package api

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"unicode"
)

const maxHostName = 253 // RFC 1035, section 2.3.4

// PublicIPHost is the host of a route that needs no domain. Edges serve it for plain HTTP requests to an IP address.
const PublicIPHost = "public-ip"

// CanonicalHost converts a host name to lower case and removes its trailing dot.
func CanonicalHost(host string) string {
	if !strings.HasSuffix(host, "..") {
		host = strings.TrimSuffix(host, ".")
	}
	return strings.ToLower(host)
}

// IsWildcardHost reports whether host has the form "*.example.com".
func IsWildcardHost(host string) bool { return strings.HasPrefix(host, "*.") }

// WildcardFor returns the wildcard that matches host: "*.example.com" for "www.example.com".
func WildcardFor(host string) string {
	_, domain, _ := strings.Cut(host, ".")
	return "*." + domain
}

// checkHost validates a canonical host name, which may be a wildcard. Callers should prefix the error with the name.
func checkHost(host string) error {
	name := strings.TrimPrefix(host, "*.")
	labels := strings.Split(name, ".")
	_, parseErr := netip.ParseAddr(strings.Trim(name, "[]"))
	isAddress := parseErr == nil
	switch {
	case host == "":
		return errors.New("use a name such as web.example.com")
	case len(host) > maxHostName:
		return fmt.Errorf("host name must be at most %d characters, got %d", maxHostName, len(host))
	case isAddress:
		return errors.New("use a host name, not an IP address")
	case strings.Contains(name, ":"):
		return errors.New("host name must not include a scheme or a port")
	case strings.Contains(name, "*"):
		return errors.New("a wildcard must have the form *.example.com")
	case strings.ContainsFunc(name, func(r rune) bool { return r > unicode.MaxASCII }):
		return errors.New("internationalized names must use Punycode (xn--...)")
	case strings.HasSuffix("."+name, "."+Zone):
		return fmt.Errorf("%s is reserved for task names", Zone)
	case strings.HasSuffix(host, "."+PublicIPHost):
		return fmt.Errorf("%[1]s stands for an IP address, which has no subdomains: use %[1]s alone, or a name such as staging.example.com", PublicIPHost)
	}
	for _, label := range labels {
		if err := CheckName(label); err != nil {
			return fmt.Errorf("each part %w", err)
		}
	}
	if strings.Trim(labels[len(labels)-1], "0123456789") == "" {
		return errors.New("the top-level domain must not be numeric")
	}
	return nil
}
