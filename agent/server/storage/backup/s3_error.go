package backup

import (
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"strings"
	"unicode"

	"github.com/minio/minio-go/v7"
)

// s3Error is a failed operation. Its text is one line without secrets. It doesn't name the store, because callers do.
type s3Error struct {
	text    string
	missing bool // whether the file doesn't exist
}

func (e *s3Error) Error() string { return e.text }

func (e *s3Error) Is(target error) bool { return target == fs.ErrNotExist && e.missing }

// explainS3Error rewrites an error of minio-go for a request that was signed with k for the given region.
func explainS3Error(err error, k keys, region string) error {
	if r := minio.ToErrorResponse(err); r.StatusCode != 0 {
		return &s3Error{text: refusalText(r, k, region),
			missing: r.StatusCode == http.StatusNotFound && r.Code != minio.NoSuchBucket}
	}
	text := oneLine(k.redact(withoutURL(err).Error()))
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		text += ": if the store uses a private CA, set ca"
	}
	if errors.Is(err, http.ErrSchemeMismatch) {
		text += ": for a store without TLS on a private network, write http:// instead of s3://"
	}
	if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
		text = `the store's response is too large: check the address in "to"`
	}
	return &s3Error{text: text}
}

// refusalText only uses the code and the message of a response. Other fields can echo the request's credentials.
func refusalText(r minio.ErrorResponse, k keys, region string) string {
	text := fmt.Sprintf("the store responded with %d ", r.StatusCode)
	// Errors from proxies are not XML. minio-go then puts the whole body in the message.
	fromS3 := r.XMLName.Local != "" && r.Code != ""
	if fromS3 {
		text += fmt.Sprintf("%.60s", oneLine(k.redact(r.Code)))
	} else {
		text += http.StatusText(r.StatusCode)
	}
	otherRegion := r.Region != "" && r.Region != region
	switch {
	case otherRegion && r.StatusCode <= http.StatusBadRequest:
		return fmt.Sprintf(`%s: the bucket is in region %.40q: check region and the host in "to"`, text,
			k.redact(r.Region))
	case r.StatusCode/100 == 3:
		return text + `: Cube doesn't follow redirects, so check the host in "to"`
	case r.Code == "SignatureDoesNotMatch", r.Code == "InvalidAccessKeyId", r.Code == "ExpiredToken":
		return text + ": check the keys " + k.origin
	case !fromS3 || r.Message == "":
		return text
	}
	return text + ": " + oneLine(k.redact(r.Message))
}

// withoutURL removes the method and the URL from the error of an HTTP client.
func withoutURL(err error) error {
	if u, ok := errors.AsType[*url.Error](err); ok {
		return u.Err
	}
	return err
}

// oneLine makes text from another machine fit into an error message.
func oneLine(text string) string {
	words := strings.FieldsFunc(text, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) })
	return fmt.Sprintf("%.200s", strings.TrimSuffix(strings.Join(words, " "), "."))
}
