package api

import (
	"slices"
	"strings"
)

// RepositoryName returns the path in the URL of a Git repository, such as acme/shop. It leaves out what differs between
// the clones of one repository: the scheme, the credentials, the host and the suffix .git.
func RepositoryName(url string) string {
	parts := strings.Split(strings.Trim(pathOfRemote(url), "/"), "/")
	// Azure DevOps and Bitbucket Data Center have other paths over HTTPS than over SSH.
	parts = slices.DeleteFunc(parts, func(part string) bool { return part == "_git" })
	if len(parts) > 2 && (parts[0] == "v3" || parts[0] == "scm") {
		parts = parts[1:]
	}
	name := strings.Join(parts, "/")
	if suffix := len(name) - len(".git"); suffix >= 0 && strings.EqualFold(name[suffix:], ".git") {
		name = name[:suffix]
	}
	return strings.TrimSuffix(name, "/")
}

func pathOfRemote(url string) string {
	if local, ok := strings.CutPrefix(url, "file://"); ok || !strings.Contains(url, ":") {
		return local
	}
	_, rest, hasScheme := strings.Cut(url, "://")
	afterHost := "/"
	if !hasScheme { // as in git@example.com:acme/shop
		rest, afterHost = url, ":"
	}
	rest = rest[strings.LastIndex(rest, "@")+1:] // A password may contain a slash.
	_, path, _ := strings.Cut(rest, afterHost)
	path, _, _ = strings.Cut(path, "?") // A query may contain a token.
	return path
}

// OriginConsent is the Loss.Name for a LossTakenOver.
func OriginConsent(job string) string { return job + "/origin" }
