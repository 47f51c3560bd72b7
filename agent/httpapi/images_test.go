package httpapi

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"cube/api"
)

// imagesWithTurn calls onTurn before it reads an upload.
type imagesWithTurn struct {
	api.Images
	onTurn func()
}

func (s imagesWithTurn) UploadBlob(_ context.Context, _ string, _ api.BlobUpload,
	chunk io.Reader) (*api.BlobUpload, error) {
	s.onTurn()
	_, err := io.ReadAll(chunk)
	return nil, err
}

func TestUploadIsNotDecompressedBeforeItsTurn(t *testing.T) {
	body := strings.NewReader("this is not gzip")
	r := httptest.NewRequest(http.MethodPut, "/?size=1", body)
	r.Header.Set("Content-Encoding", "gzip")
	untouched := false
	service := imagesWithTurn{onTurn: func() { untouched = int64(body.Len()) == body.Size() }}
	_, err := uploadBlob(service)(t.Context(), r, api.WriteMeta{})
	if !untouched || api.CodeOf(err) != api.CodeInvalid {
		t.Errorf("untouched: %t, error: %v", untouched, err)
	}
}
