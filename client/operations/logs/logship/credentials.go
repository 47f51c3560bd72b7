package logship

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"strings"

	"cube/internal/lib/outbound"
)

// The credentials file is read each time it is needed, so it can be replaced while the agent is running.

// readHeaders returns no headers if path is empty. An empty file is an error: it may be in the middle of being
// rewritten, and without their headers the lines could be stored for the wrong tenant.
func readHeaders(path string) (http.Header, error) {
	header, err := outbound.ReadHeaders("credentials_file", path)
	if err != nil {
		return header, err
	}
	if path != "" && len(header) == 0 {
		return nil, fmt.Errorf("credentials_file: %s: the file is empty", path)
	}
	return header, nil
}

// readCertificate reads a file that contains a client certificate and its key.
func readCertificate(path string) (*tls.Certificate, error) {
	text, err := outbound.ReadFile("credentials_file", path)
	if err != nil {
		return nil, err
	}
	certificate, err := tls.X509KeyPair(text, text)
	if err != nil {
		return nil, fmt.Errorf("credentials_file: %s must contain a certificate and its key in PEM format", path)
	}
	return &certificate, nil
}

// hideCredentials removes header values from a response, because some proxies quote the request in their errors.
func hideCredentials(text string, credentials http.Header) string {
	const minLength = 8 // Shorter words, such as "Bearer" or a tenant ID, are not secret.
	for _, values := range credentials {
		for word := range strings.FieldsSeq(strings.Join(values, " ")) {
			if len(word) >= minLength {
				text = strings.ReplaceAll(text, word, "[hidden]")
			}
		}
	}
	return text
}
