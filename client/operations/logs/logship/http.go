package logship

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net/http"
	"strings"
	"time"

	"cube/api/brief"
	"cube/internal/lib/outbound"
)

const (
	maxResponseBytes = 64 << 10
	maxReasonBytes   = 300
	maxRetryAfter    = 5 * time.Minute // A bogus Retry-After header must not stop shipping for days.

	// The line that follows a rejected batch, and the job and task that it is labeled with.
	rejectionNotice = "[cube: the receiver rejected log lines from this node]"
	noticeJob       = "cube-agent"
)

// httpFormat is a protocol that posts batches of lines.
type httpFormat struct {
	path        string
	contentType string
	request     func([]line) ([]byte, error)
	// rejected returns how many of the lines that were sent a successful response reports as rejected, and why.
	rejected func(status int, response []byte, sent int) (lines int, reason string)
	// errorText returns the explanation in the body of an error response.
	errorText func(response []byte) string
}

type httpReceiver struct {
	address         string
	format          httpFormat
	credentialsFile string
	transport       *http.Transport
	gzip            *gzip.Writer // reused because it allocates about 1 MiB
}

func newHTTPReceiver(address string, f httpFormat, credentialsFile string, tlsConfig *tls.Config) *httpReceiver {
	return &httpReceiver{address: address, format: f, credentialsFile: credentialsFile, gzip: gzip.NewWriter(nil),
		transport: &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: tlsConfig,
			TLSHandshakeTimeout: sendTimeout, IdleConnTimeout: time.Minute, MaxResponseHeaderBytes: maxResponseBytes}}
}

func (h *httpReceiver) close() { h.transport.CloseIdleConnections() }

// send posts lines. Status 400 can mean that the lines are invalid, but also that the address, the tenant or the
// receiver's settings are wrong. To tell these cases apart, send then posts a line that is known to be valid. If that
// line fails as well, the error can be fixed, so the lines must be kept.
func (h *httpReceiver) send(ctx context.Context, lines []line) error {
	err := h.post(ctx, lines)
	if rejected, ok := errors.AsType[*rejection](err); !ok || !rejected.invalid {
		return err
	}
	// Use a separate stream. Once a stream has a current line, Loki rejects lines that are more than an hour older.
	from := lines[0].labels
	labels := &Labels{Namespace: from.Namespace, Job: noticeJob, Task: noticeJob, Node: from.Node}
	noticeErr := h.post(ctx, []line{{labels, stderr, time.Now(), rejectionNotice}})
	if rejected, ok := errors.AsType[*rejection](noticeErr); ok {
		return errors.New(rejected.reason)
	}
	return cmp.Or(noticeErr, err)
}

func (h *httpReceiver) encode(lines []line) (*bytes.Buffer, error) {
	plain, err := h.format.request(lines)
	if err != nil {
		return nil, err
	}
	var compressed bytes.Buffer
	h.gzip.Reset(&compressed)
	_, err = h.gzip.Write(plain)
	return &compressed, errors.Join(err, h.gzip.Close())
}

func (h *httpReceiver) post(ctx context.Context, lines []line) error {
	credentials, err := readHeaders(h.credentialsFile)
	if err != nil {
		return err
	}
	body, err := h.encode(lines)
	if err != nil {
		return err
	}
	header := credentials.Clone()
	header.Set("Content-Encoding", "gzip")
	response, err := outbound.Post(ctx, h.transport, h.address, header, h.format.contentType, body.Bytes())
	if err != nil {
		// The error may quote a malformed response, and it ends up in the agent's log and the doctor report.
		return errors.New(oneLine(hideCredentials(err.Error(), credentials)))
	}
	defer response.Body.Close()
	// The status code decides the outcome, even if the body is incomplete.
	text, _ := io.ReadAll(io.LimitReader(response.Body, maxResponseBytes))
	return h.outcome(response, text, len(lines), credentials)
}

// outcome decides whether a batch was delivered, was rejected or must be sent again. Lines are only dropped if the
// receiver rejects their content. A wrong password or path can be fixed, so those errors are retried.
func (h *httpReceiver) outcome(response *http.Response, body []byte, lines int, credentials http.Header) error {
	code := response.StatusCode
	if code/100 == 2 {
		if n, reason := h.format.rejected(code, body, lines); n > 0 {
			return &rejection{lines: n, reason: oneLine(hideCredentials(reason, credentials))}
		}
		return nil
	}
	reason := hideCredentials(response.Status+": "+h.format.errorText(body), credentials)
	reason = strings.TrimSuffix(oneLine(reason), ":")
	wait := outbound.RetryAfter(response.Header, time.Now(), maxRetryAfter)
	switch {
	case code == http.StatusBadRequest, code == http.StatusUnprocessableEntity:
		return &rejection{lines: lines, reason: reason, invalid: true}
	case code == http.StatusRequestEntityTooLarge:
		return &rejection{lines: lines, reason: reason, tooLarge: true}
	case code == http.StatusTooManyRequests:
		return &rateLimited{throttled{errors.New(reason), wait}}
	case wait > 0:
		return &throttled{errors.New(reason), wait}
	}
	return errors.New(reason)
}

func oneLine(text string) string {
	return brief.Text(strings.Join(strings.Fields(text), " "), maxReasonBytes)
}

// groupLines groups lines by a key that is derived from their labels. It keeps the order within each group.
func groupLines(lines []line, key func(Labels) Labels) (groups [][]line) {
	index := map[Labels]int{}
	for _, l := range lines {
		k := key(*l.labels)
		i, ok := index[k]
		if !ok {
			i = len(groups)
			index[k] = i
			groups = append(groups, nil)
		}
		groups[i] = append(groups[i], l)
	}
	return groups
}
