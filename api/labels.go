package api

import "regexp"

var proxyLabel = regexp.MustCompile(`(?i)^(traefik|caddy(_[0-9]+)?)(\.|$)`)

// IsProxyLabel reports whether Traefik or caddy-docker-proxy takes a container's label as configuration. They read
// settings from its name too, so an empty value doesn't make it harmless.
func IsProxyLabel(name string) bool { return proxyLabel.MatchString(name) }

// IsProxyVariable reports whether nginx-proxy or its ACME companion serves a container that has the environment
// variable. They ignore a container's other variables while these are empty.
func IsProxyVariable(name string) bool {
	switch name {
	case "VIRTUAL_HOST", "VIRTUAL_HOST_MULTIPORTS", "LETSENCRYPT_HOST", "ACME_HOST":
		return true
	}
	return false
}
