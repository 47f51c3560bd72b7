package rest

import (
	"fmt"
	"reflect"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"cube/api"
)

// jobHandle contains the options for encoding jobs. Unlike JSON, which rejects unknown keys in a job because they may
// be typos, msgpack ignores fields that the reader doesn't know. So nodes can run jobs from newer servers during an
// upgrade. It returns a new handle each time, so that the package has no global state.
func jobHandle() *codec.MsgpackHandle {
	h := &codec.MsgpackHandle{WriteExt: true}
	h.MapType = reflect.TypeFor[map[string]any]() // as for JSON; used by a task's config
	h.RawToString = true
	return h
}

// EncodeJob encodes a job for JobSpec.Body, without its source text.
func EncodeJob(j *api.Job) ([]byte, error) {
	stripped := *j
	stripped.Source = nil
	var b []byte
	if err := codec.NewEncoderBytes(&b, jobHandle()).Encode(&stripped); err != nil {
		return nil, fmt.Errorf("failed to encode job %q: %w", j.Name, err)
	}
	return b, nil
}

// DecodeJob decodes the output of EncodeJob.
func DecodeJob(b []byte) (*api.Job, error) {
	j := new(api.Job)
	if err := codec.NewDecoderBytes(b, jobHandle()).Decode(j); err != nil {
		return nil, fmt.Errorf("failed to decode a job: %w", err)
	}
	return j, nil
}
