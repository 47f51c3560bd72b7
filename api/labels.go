package api

import "regexp"

var proxyLabel = regexp.MustCompile(`(?i)^(traefik|caddy(_[0-9]+)?)(\.|$)`)

// IsProxyLabel reports whether Traefik or caddy-docker-proxy takes a container's label as configuration. They read
// settings from its name too, so an empty value doesn't make it harmless.
func IsProxyLabel(name string) bool { return proxyLabel.MatchString(name) }
