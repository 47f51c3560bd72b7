package api

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
)

// DecodeJSON decodes exactly one JSON value into v, rejecting unknown fields. It returns io.EOF if b has no value. A
// json.UnmarshalTypeError names the whole path to the field, such as "Job.Tasks.0.Count".
func DecodeJSON(b []byte, v any) error {
	d := jsontext.NewDecoder(bytes.NewBuffer(b), strictJSON())
	if err := jsonv2.UnmarshalDecode(d, v); err != nil {
		return err
	}
	_, err := d.ReadToken()
	if errors.Is(err, io.EOF) {
		return nil
	}
	return errors.New("unexpected data after the JSON value")
}

var strictJSON = sync.OnceValue(func() jsonv2.Options {
	return jsonv2.JoinOptions(json.DefaultOptionsV1(), jsonv2.RejectUnknownMembers(true),
		jsonv2.WithUnmarshalers(jsonv2.UnmarshalFromFunc(decodeWithPath)))
})

// decodeWithPath calls an UnmarshalJSON method. The method only sees its own value, so its error lacks the way there.
func decodeWithPath(d *jsontext.Decoder, v json.Unmarshaler) error {
	b, err := d.ReadValue()
	if err != nil {
		return err
	}
	err = v.UnmarshalJSON(b)
	if wrongType, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		path := append(slices.Collect(d.StackPointer().Tokens()), wrongType.Field)
		wrongType.Field = strings.TrimSuffix(strings.Join(path, "."), ".")
	}
	return err
}
