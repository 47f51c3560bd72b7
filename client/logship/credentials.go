package logship

import (
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"

	"cube/internal/lib/outbound"
)

// The credentials file is read each time it is needed, so it can be replaced while the agent is running.

const maxCredentialsBytes = 64 << 10

func readCredentials(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("credentials_file: %w", err)
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxCredentialsBytes+1))
	if err != nil {
		return nil, fmt.Errorf("credentials_file: %w", err)
	}
	if len(text) > maxCredentialsBytes {
		return nil, fmt.Errorf("credentials_file: %s is larger than %d bytes", path, maxCredentialsBytes)
	}
	return text, nil
}

// readHeaders reads a file with one HTTP header per line. It returns no headers if path is empty.
func readHeaders(path string) (http.Header, error) {
	if path == "" {
		return http.Header{}, nil
	}
	text, err := readCredentials(path)
	if err != nil {
		return nil, err
	}
	header, err := outbound.ParseFile(string(text))
	if err != nil {
		return nil, fmt.Errorf("credentials_file: %s: %w", path, err)
	}
	return header, nil
}

// readCertificate reads a file that contains a client certificate and its key.
func readCertificate(path string) (*tls.Certificate, error) {
	text, err := readCredentials(path)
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
