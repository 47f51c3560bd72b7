// Package outbound parses the headers that agents send to other services, and those that the services answer with.
package outbound

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"
)

// ParseFile parses the text of a file that has one "Name: value" per line. It skips empty lines and lines that start
// with #. A file without headers is an error. Errors never quote the text, because it holds credentials.
func ParseFile(text string) (http.Header, error) {
	header := http.Header{}
	for i, line := range strings.Split(text, "\n") {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		// Require a space after the colon, so that USER:PASSWORD isn't mistaken for a header.
		name, value, ok := strings.Cut(line, ": ")
		if !ok || !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) {
			return nil, fmt.Errorf(`line %d must be an HTTP header, such as "Authorization: Bearer TOKEN"`, i+1)
		}
		header.Add(name, strings.TrimSpace(value))
	}
	if len(header) == 0 {
		return nil, errors.New("the file is empty")
	}
	return header, nil
}

// RetryAfter returns how long a response asks the client to wait, but at most limit. The header holds either seconds or
// a date (RFC 9110, section 10.2.3). RetryAfter returns 0 if the header is missing or invalid, or the date has passed.
func RetryAfter(response http.Header, now time.Time, limit time.Duration) time.Duration {
	value := response.Get("Retry-After")
	if seconds, err := strconv.ParseUint(value, 10, 32); err == nil {
		return min(time.Duration(seconds)*time.Second, limit)
	}
	if at, err := http.ParseTime(value); err == nil {
		return min(max(at.Sub(now), 0), limit)
	}
	return 0
}
