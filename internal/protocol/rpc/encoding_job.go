package rpc

import (
	"fmt"
	"reflect"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"cube/api"
)

// jobHandle returns the msgpack options for encoding jobs. Unlike our JSON decoder, msgpack ignores unknown fields,
// which lets nodes run jobs from newer servers during an upgrade. A new handle is created each time to avoid global
// state.
func jobHandle() *codec.MsgpackHandle {
	h := &codec.MsgpackHandle{WriteExt: true}
	h.MapType = reflect.TypeFor[map[string]any]() // decode the driver config the same way as encoding/json
	h.RawToString = true
	return h
}

// EncodeJob encodes j for use as JobSpec.Body, omitting the source text.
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
		return nil, fmt.Errorf("failed to decode job: %w", err)
	}
	return j, nil
}
