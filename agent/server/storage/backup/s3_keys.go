package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

const (
	keysTimeout = 30 * time.Second // shorter than listTimeout, so that the error can say what timed out
	// keysReuse is how long temporary keys are reused. That covers the requests of a backup or a listing, and a new
	// role still takes effect soon.
	keysReuse = time.Minute
)

// keys are the credentials for an S3-compatible store.
type keys struct {
	id, secret string
	token      string    // only for temporary keys
	expires    time.Time // zero if unknown
	origin     string    // completes "check the keys ..."
}

func keysFrom(v credentials.Value, origin string) keys {
	return keys{id: v.AccessKeyID, secret: v.SecretAccessKey, token: v.SessionToken, expires: v.Expiration,
		origin: origin}
}

func (k keys) complete() bool { return k.id != "" && k.secret != "" }

// redact removes the secret key and the session token from text.
func (k keys) redact(text string) string {
	for _, secret := range []string{k.token, k.secret} {
		if secret != "" {
			text = strings.ReplaceAll(text, secret, "[redacted]")
		}
	}
	return text
}

// keyFinder finds the current keys for a store. It is safe for concurrent use.
//
// The chain of providers in minio-go won't serve: it discards errors, and then tries another identity or none at all.
type keyFinder struct {
	given     keys            // from the settings; may be empty
	failure   error           // why the store can never be used, or nil
	transport *http.Transport // for the services that issue temporary keys

	busy    chan struct{} // semaphore that guards the fields below
	last    keys
	foundAt time.Time
}

func newKeyFinder(given keys) *keyFinder {
	return &keyFinder{given: given, busy: make(chan struct{}, 1), transport: &http.Transport{
		Proxy: func(r *http.Request) (*url.URL, error) {
			if r.URL.Scheme == "http" { // A proxy would see the keys, or return those of its own machine.
				return nil, nil
			}
			return http.ProxyFromEnvironment(r)
		},
		// Outside of EC2, connections to the metadata service often hang.
		DialContext:       (&net.Dialer{Timeout: 5 * time.Second}).DialContext,
		DisableKeepAlives: true,
	}}
}

// find returns the keys. Its errors contain no secrets. They never wrap fs.ErrNotExist, which means a missing backup.
func (f *keyFinder) find(ctx context.Context) (keys, error) {
	if f.failure != nil || f.given.complete() {
		return f.given, f.failure
	}
	ctx, cancel := context.WithTimeoutCause(ctx, keysTimeout, fmt.Errorf("timed out after %s while getting the keys: check the AWS profile or the machine's role", keysTimeout))
	defer cancel()
	// Neither reading a file nor a profile's credential_process can be canceled.
	return interruptible(ctx, f.busy, func() (keys, error) {
		if time.Since(f.foundAt) < keysReuse && time.Until(f.last.expires) > keysReuse {
			return f.last, nil
		}
		k, err := f.search(ctx)
		if err == nil {
			f.last = k
			f.foundAt = time.Now()
		}
		return k, err
	})
}

// search uses the first source that is configured, even if it fails. Another source would be another identity.
func (f *keyFinder) search(ctx context.Context) (keys, error) {
	v, _ := new(credentials.EnvAWS).RetrieveWithCredContext(nil) // never fails
	k := keysFrom(v, "in the agent's environment")
	switch {
	case k.complete():
		return k, nil
	case k.id != "" || k.secret != "":
		return keys{}, errors.New("the agent's environment must set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	}
	cc := &credentials.CredContext{Context: ctx, Client: &http.Client{
		Transport:     limitedTransport{f.transport, maxResponse},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
	if k, err := sharedProfileKeys(cc); !errors.Is(err, errNoProfile) {
		return k, err
	}
	return roleKeys(cc)
}

// roleKeys gets temporary keys for a web identity, a container or an EC2 instance. It makes the same choice as
// credentials.IAM, to name the role in errors and to apply the endpoint variables, which minio-go doesn't know.
func roleKeys(cc *credentials.CredContext) (keys, error) {
	var role, endpoint, advice string
	switch {
	case os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE") != "":
		role = "the web identity's role"
		endpoint = os.Getenv("AWS_ENDPOINT_URL_STS")
		advice = "check AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN"
	case cmp.Or(os.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"),
		os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI")) != "":
		role = "the container's role"
		advice = "check the role, or set access_key_id"
	case strings.EqualFold(os.Getenv("AWS_EC2_METADATA_DISABLED"), "true"):
		return keys{}, errors.New("found no keys, and AWS_EC2_METADATA_DISABLED is true: set access_key_id")
	default:
		role = "the EC2 instance's role"
		endpoint = strings.TrimSuffix(os.Getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT"), "/")
		advice = "set access_key_id, or attach a role to the instance"
	}
	v, err := (&credentials.IAM{Endpoint: endpoint}).RetrieveWithCredContext(cc)
	k := keysFrom(v, "of "+role)
	if sts, ok := errors.AsType[credentials.ErrorResponse](err); ok { // The message could echo the identity token.
		err = errors.New(cmp.Or(sts.STSError.Code, "STS refused the request"))
	}
	if err == nil && !k.complete() {
		err = errors.New("the response has no keys")
	}
	if err != nil {
		return keys{}, fmt.Errorf("cannot get the keys of %s (%s): %s", role, oneLine(withoutURL(err).Error()), advice)
	}
	return k, nil
}

// limitedTransport limits the size of responses. minio-go would read them to the end.
type limitedTransport struct {
	next  http.RoundTripper
	limit int64 // bytes
}

func (t limitedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := t.next.RoundTrip(r)
	if err == nil {
		resp.Body = http.MaxBytesReader(nil, resp.Body, t.limit)
	}
	return resp, err
}
