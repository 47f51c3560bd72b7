// Package outbound posts to services outside the cluster, such as webhooks and log collectors, and reads
// the files that hold their credentials. What a response means, and which errors may be shown, is up to the caller.
package outbound

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"

	"cube/api/textfile"
	"cube/internal/lib/version"
)

const maxFileSize = 4 << 20 // large enough for a CA bundle

// Post sends body with the given headers, which it doesn't modify. The caller must close the response's body. Errors
// may quote the URL or a malformed response.
//
// Post doesn't follow redirects. A redirect could send the credentials to another host, turn the POST into a GET that
// succeeds, or point at a service that only the agent can reach, such as its own API.
func Post(
	ctx context.Context, transport http.RoundTripper, url string, header http.Header, contentType string, body []byte,
) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return nil, ErrInvalidURL
	}
	maps.Copy(request.Header, header)
	request.Header.Set("Content-Type", contentType)
	return send(transport, request)
}

// Get is like Post, but has no body and no headers of its own.
func Get(ctx context.Context, transport http.RoundTripper, url string) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, ErrInvalidURL
	}
	return send(transport, request)
}

func send(transport http.RoundTripper, request *http.Request) (*http.Response, error) {
	request.Header.Set("User-Agent", "cube/"+version.Number)
	client := http.Client{
		Transport:     transport,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	return client.Do(request)
}

// ErrInvalidURL means that the URL can't be parsed. It doesn't quote the URL, which may be a secret.
var ErrInvalidURL = errors.New("the URL is invalid")

// ReadFile reads a regular file of at most 4 MiB. Errors start with the name of the setting that holds the path.
func ReadFile(setting, path string) ([]byte, error) {
	// Opening a named pipe would block, so that a leader couldn't step down and an agent couldn't stop.
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s: %s is not a regular file", setting, path)
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", setting, err)
	}
	defer f.Close()
	text, err := textfile.Read(f, maxFileSize)
	if err != nil {
		return nil, fmt.Errorf("%s: %s: %w", setting, path, err)
	}
	return text, nil
}

// ReadHeaders is like ReadFile, for a file that has one "Name: value" per line. It skips empty lines and lines that
// start with #. It returns no headers if path is empty. Errors never quote the file, because it holds credentials.
func ReadHeaders(setting, path string) (http.Header, error) {
	if path == "" {
		return http.Header{}, nil
	}
	text, err := ReadFile(setting, path)
	if err != nil {
		return nil, err
	}
	header, err := parseHeaders(string(text))
	if err != nil {
		return nil, fmt.Errorf("%s: %s: %w", setting, path, err)
	}
	return header, nil
}

func parseHeaders(text string) (http.Header, error) {
	header := http.Header{}
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		name, value, ok := strings.Cut(line, ":")
		if !ok || !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) {
			return nil, fmt.Errorf(`line %d must be an HTTP header, such as "Authorization: Bearer TOKEN"`, i+1)
		}
		header.Add(name, strings.TrimSpace(value))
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
