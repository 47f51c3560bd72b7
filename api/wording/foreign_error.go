package wording

import (
	"regexp"
	"strings"
)

var (
	// longHash matches a digest or a container's ID.
	longHash = regexp.MustCompile(`(got )?\b[0-9a-f]{64}\b`)
	// emptyLinks matches the links in a chain of errors that only say which layer has passed it on.
	emptyLinks = regexp.MustCompile(`(Error response from daemon|failed to create task for container|` +
		`failed to create shim( task)?|OCI runtime \w+ failed|runc \w+ failed|unable to start container process|` +
		`error during container init|failed to resolve reference "[^"]*"|failed to do request|` +
		`(read|write|dial) udp \S+: \w+): |rpc error: code = \w+ desc = `)
	// missingManifest matches a registry's ways to repeat that an image was not found.
	missingManifest = regexp.MustCompile(` not found(: manifest (for \S+ not found|unknown)|: \S+: not found)+`)
	// failedDial matches Go's words before the address or name that it couldn't reach.
	failedDial = regexp.MustCompile(
		`(?:(?:Get|Head) "[^"]*": )?dial tcp(?:: lookup)? (\S+)(?: on \S+)?: (?:connect: )?`)
	// saysTimeout matches an error that has named its time limit before Go's words for it.
	saysTimeout = regexp.MustCompile(`( (?:after|within|for) [0-9][0-9.hms]*): context deadline exceeded`)
)

// foreignError makes an error of Docker, runc or a registry readable.
func foreignError(text string) string {
	const shortHash = 12 // as in Docker's output
	text = longHash.ReplaceAllStringFunc(text, func(hash string) string {
		if strings.HasPrefix(hash, "got ") {
			return hash // The user may want to copy a checksum into the task file.
		}
		return hash[:shortHash]
	})
	text = emptyLinks.ReplaceAllString(text, "")
	text = saysTimeout.ReplaceAllString(text, "$1")
	text = failedDial.ReplaceAllString(text, "cannot reach $1: ")
	text = missingManifest.ReplaceAllString(text, " not found")
	return strings.ReplaceAll(text, "context deadline exceeded", "timed out")
}
