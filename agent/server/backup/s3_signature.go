package backup

import (
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
)

// sign adds an AWS Signature Version 4 to r, as described in "Authenticating Requests: Using the Authorization Header"
// in the Amazon S3 API Reference. The URL must have been encoded with escapePath and escapeQuery.
func (c credentials) sign(r *http.Request, body []byte, region string, now time.Time) {
	timestamp, payload := now.UTC().Format("20060102T150405Z"), digest(body)
	headers := map[string]string{"x-amz-content-sha256": payload, "x-amz-date": timestamp}
	if c.token != "" {
		headers["x-amz-security-token"] = c.token
	}
	for name, value := range headers {
		r.Header.Set(name, value)
	}
	headers["host"] = r.URL.Host
	names := slices.Sorted(maps.Keys(headers))
	signed := strings.Join(names, ";")
	request := []string{r.Method, r.URL.EscapedPath(), r.URL.RawQuery}
	for _, name := range names {
		request = append(request, name+":"+headers[name])
	}
	request = append(request, "", signed, payload)

	const algorithm = "AWS4-HMAC-SHA256"
	scope := timestamp[:8] + "/" + region + "/s3/aws4_request"
	key := []byte("AWS4" + c.secret)
	for part := range strings.SplitSeq(scope, "/") {
		key = mac(key, part)
	}
	signature := mac(key, algorithm+"\n"+timestamp+"\n"+scope+"\n"+digest([]byte(strings.Join(request, "\n"))))
	r.Header.Set("Authorization", fmt.Sprintf("%s Credential=%s/%s, SignedHeaders=%s, Signature=%x",
		algorithm, c.id, scope, signed, signature))
}

func mac(key []byte, text string) []byte {
	h := hmac.New(sha256.New, key)
	h.Write([]byte(text))
	return h.Sum(nil)
}

// escapePath escapes everything except unreserved characters and slashes. url.PathEscape doesn't escape all of the
// characters that Signature Version 4 requires.
func escapePath(path string) string {
	return strings.NewReplacer("+", "%20", "%2F", "/").Replace(url.QueryEscape(path))
}

func escapeQuery(query url.Values) string { return strings.ReplaceAll(query.Encode(), "+", "%20") }
