package backup

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
)

const (
	maxListPage  = 4 << 20 // bytes; a page has at most 1,000 entries
	maxListPages = 100     // guards against endless pagination
)

// S3Config describes a folder in a bucket of an S3-compatible store.
type S3Config struct {
	Address         string         // s3://HOST/BUCKET or s3://HOST/BUCKET/FOLDER
	Region          string         // defaults to us-east-1, which most stores without regions expect
	CredentialsFile string         // read before each request, so that keys can be rotated without a restart
	Roots           *x509.CertPool // nil for the system's root certificates
}

// s3 is a Store that uses path-style requests over HTTPS.
type s3 struct {
	S3Config
	host, bucket string
	folder       string // empty, or ends with a slash
	client       *http.Client
}

// NewS3 checks the address and returns a Store. It neither reads the credentials nor connects to the store.
func NewS3(c S3Config) (Store, error) {
	// Don't include the address in errors, because it may contain a secret key.
	if strings.Contains(c.Address, "@") {
		return nil, errors.New(`"to" must not contain credentials: put them in credentials_file`)
	}
	u, err := url.Parse(c.Address)
	if err != nil || u.Hostname() == "" || strings.ContainsAny(c.Address, "?#") {
		return nil, errors.New(`"to" must have the form s3://HOST/BUCKET/FOLDER`)
	}
	parts := strings.Split(strings.Trim(u.Path, "/"), "/")
	if slices.ContainsFunc(parts, func(p string) bool { return p == "" || p == "." || p == ".." }) {
		return nil, errors.New(`"to" must have the form s3://HOST/BUCKET/FOLDER, such as ` +
			"s3://s3.eu-west-1.amazonaws.com/acme/cube")
	}
	c.Region = cmp.Or(c.Region, "us-east-1")
	s := &s3{S3Config: c, host: strings.TrimSuffix(u.Host, ":443"), bucket: parts[0]}
	for _, p := range parts[1:] {
		s.folder += p + "/"
	}
	s.client = &http.Client{
		// A redirect would fail anyway, because the signature covers the host. Return the response so that its error is
		// reported.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Transport: &http.Transport{
			Proxy:                 http.ProxyFromEnvironment,
			DialContext:           (&net.Dialer{Timeout: 10 * time.Second}).DialContext,
			TLSClientConfig:       &tls.Config{RootCAs: c.Roots},
			TLSHandshakeTimeout:   30 * time.Second,
			ResponseHeaderTimeout: time.Minute,
			DisableKeepAlives:     true, // Backups are infrequent and make only a few requests.
			DisableCompression:    true,
		},
	}
	return s, nil
}

func (s *s3) List(ctx context.Context) (names []string, _ error) {
	query := url.Values{"list-type": {"2"}, "prefix": {s.folder + filePrefix}, "delimiter": {"/"}}
	for range maxListPages {
		body, err := s.do(ctx, http.MethodGet, "", query, nil, maxListPage)
		if err != nil {
			return nil, err
		}
		var page struct {
			XMLName               xml.Name `xml:"ListBucketResult"`
			Contents              []struct{ Key string }
			IsTruncated           bool
			NextContinuationToken string
		}
		if err := xml.Unmarshal(body, &page); err != nil {
			return nil, fmt.Errorf("failed to parse the S3 list response: %w", err)
		}
		for _, file := range page.Contents {
			names = append(names, strings.TrimPrefix(file.Key, s.folder))
		}
		if !page.IsTruncated {
			return names, nil
		}
		query.Set("continuation-token", page.NextContinuationToken)
	}
	return nil, fmt.Errorf("the bucket listing exceeds %d pages", maxListPages)
}

func (s *s3) Put(ctx context.Context, name string, content []byte) error {
	_, err := s.do(ctx, http.MethodPut, name, nil, content, maxListPage)
	return err
}

func (s *s3) Get(ctx context.Context, name string, limit int64) ([]byte, error) {
	return s.do(ctx, http.MethodGet, name, nil, nil, limit)
}

func (s *s3) Delete(ctx context.Context, name string) error {
	if _, err := s.do(ctx, http.MethodDelete, name, nil, nil, maxListPage); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// do sends a request for the named file, or for the bucket if name is empty, and returns the response body.
func (s *s3) do(ctx context.Context, method, name string, query url.Values, body []byte, limit int64) ([]byte, error) {
	keys, err := readCredentials(s.CredentialsFile)
	if err != nil {
		return nil, err
	}
	path := "/" + s.bucket
	if name != "" {
		path += "/" + s.folder + name
	}
	r, err := http.NewRequestWithContext(ctx, method, "https://"+s.host+escapePath(path), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	r.URL.RawQuery = escapeQuery(query)
	keys.sign(r, body, s.Region, time.Now())
	resp, err := s.client.Do(r)
	if err != nil {
		return nil, connectionError(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		return nil, readRefusal(resp)
	}
	return readAtMost(resp.Body, limit)
}

func connectionError(err error) error {
	if u, ok := errors.AsType[*url.Error](err); ok {
		err = u.Err // The caller adds the store's address to the error.
	}
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return fmt.Errorf("%w: if the store uses a private CA, set ca_file", err)
	}
	return err
}

// refusal is an S3 error response. The remaining response fields are omitted because they can echo the request's
// credentials.
type refusal struct {
	status        int
	Code, Message string
}

func readRefusal(resp *http.Response) error {
	r := &refusal{status: resp.StatusCode}
	// Errors from proxies are not XML. In that case, fall back to the status code.
	_ = xml.NewDecoder(io.LimitReader(resp.Body, 64<<10)).Decode(r)
	return r
}

func (r *refusal) Error() string {
	text := fmt.Sprintf("the store responded with %d %.60s", r.status, cmp.Or(r.Code, http.StatusText(r.status)))
	switch r.Code {
	case "SignatureDoesNotMatch", "InvalidAccessKeyId":
		return text + ": check the keys in credentials_file"
	case "":
		return text
	}
	return fmt.Sprintf("%s: %.200s", text, strings.TrimSuffix(strings.Join(strings.Fields(r.Message), " "), "."))
}

func (r *refusal) Is(target error) bool {
	return target == fs.ErrNotExist && r.status == http.StatusNotFound && r.Code != "NoSuchBucket"
}
