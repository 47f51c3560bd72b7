package logship

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"
)

// Target describes a receiver. It is immutable.
type Target struct {
	to              string // the address as configured; it contains no credentials
	credentialsFile string
	roots           *x509.CertPool
	newReceiver     func() receiver
}

// Equal reports whether two targets have the same settings. Either may be nil.
func (t *Target) Equal(o *Target) bool {
	if t == nil || o == nil {
		return t == o
	}
	return t.to == o.to && t.credentialsFile == o.credentialsFile && t.roots.Equal(o.roots)
}

// String returns the target's address.
func (t *Target) String() string { return t.to }

// NewTarget validates the settings of a logs block. It reads the credentials file, if any, but doesn't connect to the
// receiver. If roots is nil, the system's certificate authorities are trusted. Errors never contain credentials.
func NewTarget(to, credentialsFile string, roots *x509.CertPool) (*Target, error) {
	u, err := parseAddress(to)
	if err != nil {
		return nil, err
	}
	protocol, transport, _ := strings.Cut(u.Scheme, "+")
	var tlsConfig *tls.Config
	if transport == "https" || transport == "tls" {
		tlsConfig = &tls.Config{RootCAs: roots}
	} else if roots != nil {
		return nil, fmt.Errorf("ca_file cannot be used with %s://, which is not encrypted", u.Scheme)
	}
	t := &Target{to: to, credentialsFile: credentialsFile, roots: roots}
	switch u.Scheme {
	case "loki+https", "loki+http", "otlp+https", "otlp+http":
		f := lokiFormat()
		if protocol == "otlp" {
			f = otlpFormat()
		}
		u.Scheme = transport
		address := strings.TrimSuffix(strings.TrimSuffix(u.String(), "/"), f.path) + f.path
		t.newReceiver = func() receiver { return newHTTPReceiver(address, f, credentialsFile, tlsConfig) }
		_, err = readHeaders(credentialsFile)
	case "syslog+tls", "syslog+tcp":
		t.newReceiver, err = syslogTarget(u, credentialsFile, tlsConfig)
	default:
		err = fmt.Errorf(`the "to" address must start with loki+https://, loki+http://, otlp+https://, otlp+http://, syslog+tls:// or syslog+tcp://, got %.40q`, u.Scheme+"://")
	}
	if err != nil {
		return nil, err
	}
	return t, nil
}

// parseAddress doesn't quote the address in its errors, because a rejected address may contain a password.
func parseAddress(to string) (*url.URL, error) {
	u, err := url.Parse(to)
	switch {
	case strings.ContainsAny(to, "@?#"):
		return nil, errors.New(`the "to" address must not contain credentials or a query string: use credentials_file`)
	case err != nil || u.Hostname() == "":
		return nil, errors.New(`the "to" address must be a URL such as loki+https://logs.example.com`)
	}
	if port, err := strconv.ParseUint(cmp.Or(u.Port(), "1"), 10, 16); err != nil || port == 0 {
		return nil, fmt.Errorf(`the port in the "to" address must be between 1 and 65535, got %.20s`, u.Port())
	}
	return u, nil
}

func syslogTarget(u *url.URL, credentialsFile string, tlsConfig *tls.Config) (func() receiver, error) {
	if u.Path != "" && u.Path != "/" {
		return nil, errors.New("a syslog address must not have a path")
	}
	defaultPort := "6514"
	if tlsConfig == nil {
		defaultPort = "514"
	}
	if credentialsFile != "" {
		if tlsConfig == nil {
			return nil, errors.New("credentials_file cannot be used with syslog+tcp://: use syslog+tls://")
		}
		if _, err := readCertificate(credentialsFile); err != nil {
			return nil, err
		}
		tlsConfig.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return readCertificate(credentialsFile)
		}
	}
	address := net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), defaultPort))
	return func() receiver { return &syslogReceiver{address: address, tls: tlsConfig} }, nil
}
