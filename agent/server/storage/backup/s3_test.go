package backup

import (
	"context"
	"crypto/md5"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"cube/agent/server/network/certificates/certtest"
)

const (
	testAddress  = "s3://store.test/acme/prod"
	emptyListing = "<ListBucketResult></ListBucketResult>"
)

// loopbackS3 returns a store whose connections all end at handler, whichever host they are meant for. That includes the
// connections to metadata services and STS. Without keys, call clearAWSEnvironment first.
func loopbackS3(t *testing.T, c S3Config, handler http.HandlerFunc) *s3 {
	t.Helper()
	issued := certtest.SelfSigned(t, time.Hour, "store.test", "sts.amazonaws.com", "*.s3.eu-west-1.amazonaws.com",
		"s3.eu-west-1.amazonaws.com", "*.s3.dualstack.eu-west-1.amazonaws.com", "*.oss-cn-hangzhou.aliyuncs.com",
		"*.cos.ap-beijing.myqcloud.com")
	certificate, err := tls.X509KeyPair([]byte(issued.Chain), []byte(issued.Key))
	check(t, err)
	plain, secure := httptest.NewServer(handler), httptest.NewUnstartedServer(handler)
	secure.TLS = &tls.Config{Certificates: []tls.Certificate{certificate}}
	secure.StartTLS()
	t.Cleanup(plain.Close)
	t.Cleanup(secure.Close)
	c.Roots = x509.NewCertPool()
	c.Roots.AddCert(certificate.Leaf)
	store, err := NewS3(c)
	check(t, err)
	s := store.(*s3)
	for _, transport := range []*http.Transport{s.transport, s.keys.transport} {
		transport.Proxy = nil
		transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
			server := secure
			if strings.HasSuffix(address, ":80") {
				server = plain
			}
			return new(net.Dialer).DialContext(ctx, network, server.Listener.Addr().String())
		}
	}
	s.keys.transport.TLSClientConfig = &tls.Config{RootCAs: c.Roots}
	return s
}

func writeTemp(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	check(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func withKeys(address string) S3Config {
	return S3Config{Address: address, KeyID: "id", SecretKey: "hunter2"}
}

func wantErrorWithoutSecrets(t *testing.T, err error, want string) {
	t.Helper()
	wantError(t, err, want)
	if strings.Contains(fmt.Sprint(err), "hunter") {
		t.Errorf("the error contains a secret: %v", err)
	}
}

func refuse(w http.ResponseWriter, status int, code, message string) {
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message></Error>", code, message)
}

func TestS3UploadHasChecksumsAndIsRetried(t *testing.T) {
	t.Parallel()
	const content = "the state"
	sum := md5.Sum([]byte(content))
	var requests atomic.Int32
	s := loopbackS3(t, withKeys(testAddress), func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if string(body) != content || r.Header.Get("Content-MD5") != base64.StdEncoding.EncodeToString(sum[:]) ||
			r.Header.Get("X-Amz-Content-Sha256") != digest(body) {
			t.Errorf("got %q with %v", body, r.Header)
		}
		if requests.Add(1) <= 2 {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})
	if err := s.Put(t.Context(), "cube-a", []byte(content)); err != nil || requests.Load() != 3 {
		t.Errorf("after %d requests: %v", requests.Load(), err)
	}
}

func TestS3Addressing(t *testing.T) {
	t.Parallel()
	const aws, dualStack = "s3.eu-west-1.amazonaws.com", "s3.dualstack.eu-west-1.amazonaws.com"
	for _, c := range []struct{ address, url, region string }{
		{"store.test/acme/prod", "store.test/acme/prod/cube-a", "us-east-1"},
		{"store.test:9000/acme", "store.test:9000/acme/cube-a", "us-east-1"},
		{aws + "/acme/prod", "acme." + aws + "/prod/cube-a", "eu-west-1"},
		{aws + "/acme.com", aws + "/acme.com/cube-a", "eu-west-1"},
		{aws + "/Old_Name", aws + "/Old_Name/cube-a", "eu-west-1"},
		{dualStack + "/acme", "acme." + dualStack + "/cube-a", "eu-west-1"},
		{"oss-cn-hangzhou.aliyuncs.com/acme", "acme.oss-cn-hangzhou.aliyuncs.com/cube-a", "us-east-1"},
		{"cos.ap-beijing.myqcloud.com/acme-1", "acme-1.cos.ap-beijing.myqcloud.com/cube-a", "us-east-1"},
	} {
		s := loopbackS3(t, withKeys("s3://"+c.address), func(_ http.ResponseWriter, r *http.Request) {
			signature := r.Header.Get("Authorization")
			if r.Host+r.URL.Path != c.url || !strings.Contains(signature, "/"+c.region+"/s3/") {
				t.Errorf("%s: got %s%s with %s", c.address, r.Host, r.URL, signature)
			}
		})
		check(t, errors.Join(s.Put(t.Context(), "cube-a", []byte("x")), s.Delete(t.Context(), "cube-a")))
	}
}

func TestS3Errors(t *testing.T) {
	t.Parallel()
	for want, c := range map[string]struct {
		requests int32
		respond  http.HandlerFunc
	}{
		"403 SignatureDoesNotMatch: check the keys in the backup block": {1,
			func(w http.ResponseWriter, _ *http.Request) { refuse(w, 403, "SignatureDoesNotMatch", "") }},
		"400 InvalidToken: bad token [redacted]": {1, func(w http.ResponseWriter, r *http.Request) {
			refuse(w, 400, "InvalidToken", "bad token "+r.Header.Get("X-Amz-Security-Token"))
		}},
		"the store responded with 400 Bad Request": {1, func(w http.ResponseWriter, r *http.Request) {
			http.Error(w, fmt.Sprint(r.Header), 400)
		}},
		"307 Temporary Redirect: Cube doesn't follow redirects": {1, func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, "https://s3.eu-west-1.amazonaws.com/acme", http.StatusTemporaryRedirect)
		}},
		`301 PermanentRedirect: the bucket is in region "eu-west-1"`: {1, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("X-Amz-Bucket-Region", "eu-west-1")
			refuse(w, 301, "PermanentRedirect", "")
		}},
		"responded with a web page": {1, func(w http.ResponseWriter, _ *http.Request) {
			io.WriteString(w, "<html></html>")
		}},
		"exceeds 100 pages": {maxListPages, func(w http.ResponseWriter, _ *http.Request) {
			io.WriteString(w, "<ListBucketResult><IsTruncated>true</IsTruncated>"+
				"<NextContinuationToken>more</NextContinuationToken></ListBucketResult>")
		}},
		"response is too large": {1, func(w http.ResponseWriter, _ *http.Request) {
			for _, err := io.WriteString(w, "<ListBucketResult>"); err == nil; {
				_, err = io.WriteString(w, strings.Repeat("x", 1<<16))
			}
		}},
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			var requests atomic.Int32
			s := loopbackS3(t, withKeys(testAddress), func(w http.ResponseWriter, r *http.Request) {
				requests.Add(1)
				c.respond(w, r)
			})
			s.keys.given.token = "hunter3" // as the keys of a role have
			_, err := s.List(t.Context())
			wantErrorWithoutSecrets(t, err, want)
			if requests.Load() != c.requests {
				t.Errorf("got %d requests, want %d", requests.Load(), c.requests)
			}
		})
	}
}

func TestS3UnknownCA(t *testing.T) {
	t.Parallel()
	s := loopbackS3(t, withKeys(testAddress), func(http.ResponseWriter, *http.Request) { t.Error("got a request") })
	s.transport.TLSClientConfig.RootCAs = x509.NewCertPool()
	_, err := s.List(t.Context())
	wantError(t, err, "set ca")
}

func TestS3MissingFileOrBucket(t *testing.T) {
	t.Parallel()
	for code, missing := range map[string]bool{"NoSuchKey": true, "NoSuchBucket": false} {
		s := loopbackS3(t, withKeys(testAddress), func(w http.ResponseWriter, _ *http.Request) {
			refuse(w, 404, code, "")
		})
		if _, err := s.Get(t.Context(), "cube-a", 1); errors.Is(err, fs.ErrNotExist) != missing {
			t.Errorf("%s: Get returned %v", code, err)
		}
		if err := s.Delete(t.Context(), "cube-a"); (err == nil) != missing {
			t.Errorf("%s: Delete returned %v", code, err)
		}
	}
}

func TestS3StopsWaiting(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancelCause(t.Context())
	_, err := loopbackS3(t, withKeys(testAddress), func(_ http.ResponseWriter, r *http.Request) {
		cancel(errors.New("out of time"))
		<-r.Context().Done()
	}).List(ctx)
	wantError(t, err, "out of time")
}
