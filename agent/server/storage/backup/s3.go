package backup

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"cube/internal/lib/stall"
)

const (
	maxResponse  = 4 << 20 // bytes, unless the response is a file; a page of a listing has at most 1,000 entries
	maxListPages = 100     // guards against endless pagination
)

// S3Config describes a folder in a bucket of an S3-compatible store.
type S3Config struct {
	Address string // s3://HOST/BUCKET or s3://HOST/BUCKET/FOLDER; with http://, the host must be private
	// Region defaults to the region in the name of an AWS host, or else to us-east-1, which most stores without regions
	// expect.
	Region string
	// If KeyID is empty, the keys come from the AWS environment variables, an AWS profile or the machine's role.
	KeyID, SecretKey string
	Roots            *x509.CertPool // nil for the system's root certificates
}

// s3 is a Store in a bucket. It doesn't follow redirects.
type s3 struct {
	S3Config
	scheme       string // https, unless the address asks for http
	host, bucket string
	folder       string // empty, or ends with a slash
	lookup       minio.BucketLookupType
	keys         *keyFinder
	transport    *http.Transport
	tempDir      string // empty for the system's
}

// NewS3 checks the address and returns a Store. It doesn't connect to the store.
func NewS3(c S3Config) (Store, error) {
	s := newS3(c)
	return s, s.keys.failure
}

// parseS3Address returns the host, and the bucket followed by the folders.
func parseS3Address(address string) (host string, parts []string, _ error) {
	u, err := url.Parse(address)
	if err != nil || u.Hostname() == "" {
		return "", nil, errors.New(`"to" must have the form s3://HOST/BUCKET/FOLDER`)
	}
	parts = strings.Split(strings.Trim(u.Path, "/"), "/")
	if slices.ContainsFunc(parts, func(p string) bool { return p == "" || p == "." || p == ".." }) {
		return "", nil, errors.New(`"to" must have the form s3://HOST/BUCKET/FOLDER, such as s3://s3.eu-west-1.amazonaws.com/acme/cube`)
	}
	if err := s3utils.CheckValidBucketName(parts[0]); err != nil {
		return "", nil, fmt.Errorf(`"to" has an invalid bucket: %s`, strings.ToLower(err.Error()))
	}
	return u.Host, parts, nil
}

// newS3 never fails. If the address is invalid or the secret key is lost, each call of the store says so.
func newS3(c S3Config) *s3 {
	finder := newKeyFinder(keys{id: c.KeyID, secret: c.SecretKey, origin: "in the backup block"})
	host, parts, err := parseS3Address(c.Address)
	if err != nil {
		finder.failure = err
		return &s3{S3Config: c, keys: finder}
	}
	if c.KeyID != "" && c.SecretKey == "" {
		finder.failure = errKeyLost
	}
	endpoint := url.URL{Scheme: "https", Host: strings.TrimSuffix(host, ":443")}
	if strings.HasPrefix(c.Address, "http://") {
		endpoint = url.URL{Scheme: "http", Host: strings.TrimSuffix(host, ":80")}
	}
	// Without a region, minio-go would ask the store for it, which needs another permission.
	c.Region = cmp.Or(c.Region, s3utils.GetRegionFromURL(endpoint), "us-east-1")
	s := &s3{S3Config: c, scheme: endpoint.Scheme, host: endpoint.Host, bucket: parts[0],
		lookup: bucketLookup(endpoint, parts[0]), keys: finder}
	for _, p := range parts[1:] {
		s.folder += p + "/"
	}
	dialer, proxy := &net.Dialer{Timeout: 10 * time.Second}, http.ProxyFromEnvironment
	if s.scheme == "http" {
		dialer.Control = requirePrivate
		proxy = nil // A proxy could pass the request on to any address.
	}
	s.transport = &http.Transport{
		Proxy:                 proxy,
		DialContext:           dialer.DialContext,
		TLSClientConfig:       &tls.Config{RootCAs: c.Roots},
		TLSHandshakeTimeout:   30 * time.Second,
		ResponseHeaderTimeout: maxSilence,
		MaxIdleConnsPerHost:   2 * maxRequests,
		IdleConnTimeout:       15 * time.Second, // AWS closes idle connections after about 20 seconds.
		DisableCompression:    true,
	}
	return s
}

var errPublicAddress = errors.New("http:// is only for a store on a private network: for HTTPS, write s3://")

// requirePrivate is a net.Dialer's Control. It sees the address that a name resolves to, each time.
func requirePrivate(_, address string, _ syscall.RawConn) error {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return err
	}
	ip := to.Addr().Unmap()
	shared := netip.MustParsePrefix("100.64.0.0/10") // RFC 6598, which VPNs such as Tailscale use
	if !ip.IsPrivate() && !ip.IsLoopback() && !shared.Contains(ip) {
		return errPublicAddress
	}
	return nil
}

// bucketLookup decides whether the bucket goes in the host name or in the path. The path needs no wildcard in DNS or in
// the certificate, so it is the choice for all stores except the providers that prefer or require the host name.
func bucketLookup(endpoint url.URL, bucket string) minio.BucketLookupType {
	// minio-go knows AWS, Google and Alibaba. These are Tencent, Huawei, Volcengine and CoreWeave.
	others := []string{".myqcloud.com", ".myhuaweicloud.com", ".volces.com", ".cwobject.com"}
	wanted := s3utils.IsVirtualHostSupported(endpoint, bucket) ||
		slices.ContainsFunc(others, func(domain string) bool { return strings.HasSuffix("."+endpoint.Host, domain) })
	if !wanted {
		return minio.BucketLookupPath
	}
	// A wildcard certificate only covers one label.
	if s3utils.CheckValidBucketNameStrict(bucket) == nil && !strings.Contains(bucket, ".") {
		return minio.BucketLookupDNS
	}
	return minio.BucketLookupPath
}

func (s *s3) List(ctx context.Context) (names []string, _ error) {
	files, err := s.list(ctx, minio.ListObjectsOptions{Prefix: s.folder + filePrefix}, maxListPages)
	for _, f := range files {
		names = append(names, f.Name)
	}
	return names, err
}

func (s *s3) Files(ctx context.Context, folder string) ([]File, error) {
	folder = path.Clean(folder)
	if err := checkName(folder); err != nil {
		return nil, err
	}
	// Some stores return far fewer than 1,000 entries on a page.
	return s.list(ctx, minio.ListObjectsOptions{Prefix: s.folder + folder + "/", Recursive: true}, maxFiles/100)
}

func (s *s3) list(ctx context.Context, options minio.ListObjectsOptions, maxPages int) (files []File, _ error) {
	options.FetchOwner = new(false)
	transport := &listTransport{next: retryTransport{next: s.transport}, maxPages: maxPages}
	err := s.do(ctx, transport, func(client *minio.Core) error {
		for file := range client.ListObjectsIter(ctx, s.bucket, options) {
			switch {
			case file.Err != nil:
				return file.Err
			case len(files) == maxFiles:
				return errTooManyFiles
			case !strings.HasSuffix(file.Key, "/"): // Skip folders.
				files = append(files, File{Name: strings.TrimPrefix(file.Key, s.folder), Size: file.Size})
			}
		}
		return ctx.Err() // If ctx is done between two pages, the listing ends early without an error.
	})
	if err != nil {
		return nil, err
	}
	return files, nil
}

func (s *s3) ResticLocation(folder string) string {
	return "s3:" + s.scheme + "://" + path.Join(s.host, s.bucket, s.folder, folder)
}

// checkName rejects names with "..", which some stores and proxies resolve.
func checkName(name string) error {
	if !fs.ValidPath(name) {
		return fmt.Errorf("invalid file name %.80q", name)
	}
	return nil
}

func (s *s3) Delete(ctx context.Context, name string) error {
	if err := checkName(name); err != nil {
		return err
	}
	err := s.do(ctx, retryTransport{next: s.transport}, func(client *minio.Core) error {
		err := client.RemoveObject(ctx, s.bucket, s.folder+name, minio.RemoveObjectOptions{})
		if minio.ToErrorResponse(err).StatusCode == http.StatusOK { // minio-go only expects 204.
			return nil
		}
		return err
	})
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// do runs an operation with the current keys, and explains its error. Each operation gets a new client with fixed keys.
// If the client fetched the keys itself, it would ignore ctx, and use the store's root certificates and proxy.
func (s *s3) do(ctx context.Context, transport http.RoundTripper, operation func(*minio.Core) error) error {
	k, err := s.keys.find(ctx)
	if err != nil {
		return err
	}
	client, err := minio.NewCore(s.host, &minio.Options{Creds: credentials.NewStaticV4(k.id, k.secret, k.token),
		Secure: s.scheme == "https", Transport: progressTransport{transport}, Region: s.Region, BucketLookup: s.lookup,
		MaxRetries: 1}) // See retryTransport.
	if err != nil {
		return fmt.Errorf(`"to" has an invalid host: %w`, err)
	}
	// By default, minio-go switches to AWS's dual-stack hosts, which a firewall may not allow.
	client.SetS3EnableDualstack(strings.Contains(s.host, ".dualstack."))
	err = operation(client)
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return context.Cause(ctx)
	default:
		return explainS3Error(err, k, s.Region)
	}
}

// progressTransport reports successful responses and their content as progress.
type progressTransport struct{ next http.RoundTripper }

func (t progressTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := t.next.RoundTrip(r)
	if err == nil && resp.StatusCode < http.StatusMultipleChoices {
		stall.Progress(r.Context())
		resp.Body = stall.ReadCloser(r.Context(), resp.Body)
	}
	return resp, err
}

// listTransport checks the pages of one listing. minio-go would ask for pages forever, and can mistake a web page for
// an empty bucket.
type listTransport struct {
	next            http.RoundTripper
	pages, maxPages int
}

func (t *listTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if t.pages == t.maxPages {
		return nil, fmt.Errorf("the bucket listing exceeds %d pages", t.maxPages)
	}
	resp, err := t.next.RoundTrip(r)
	if err != nil || resp.StatusCode != http.StatusOK {
		return resp, err
	}
	if strings.HasPrefix(resp.Header.Get("Content-Type"), "text/html") {
		resp.Body.Close()
		return nil, errors.New(`the host responded with a web page: put the address of the S3 API in "to"`)
	}
	t.pages++
	return resp, nil
}
