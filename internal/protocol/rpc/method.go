package rpc

import (
	"context"
	"encoding/json"
	"fmt"

	"cube/api"
	"cube/internal/model"
)

// CallFunc is the signature of an RPC between agents. It is implemented by sessions on the client side and by
// NewHandler on the server side.
type CallFunc = func(ctx context.Context, method string, body []byte) ([]byte, error)

// method describes an RPC: its name and how its request and response are encoded.
type method[In, Out any] struct {
	name string
	in   coder[In]
	out  coder[Out]
}

type coder[T any] struct {
	encode func(*T) ([]byte, error)
	decode func([]byte) (*T, error)
}

// jsonCoder returns a JSON coder, for use with infrequent calls.
func jsonCoder[T any]() coder[T] {
	return coder[T]{
		func(v *T) ([]byte, error) { return json.Marshal(v) },
		func(b []byte) (*T, error) { v := new(T); return v, json.Unmarshal(b, v) },
	}
}

// binaryCoder returns a coder for a handwritten binary encoding, which is used for frequent calls.
func binaryCoder[T any](encode func(*T) []byte, decode func([]byte) (*T, error)) coder[T] {
	return coder[T]{func(v *T) ([]byte, error) { return encode(v), nil }, decode}
}

func newJSONMethod[In, Out any](name string) method[In, Out] {
	return method[In, Out]{name, jsonCoder[In](), jsonCoder[Out]()}
}

func registerMethod() method[Registration, RegistrationAnswer] {
	return method[Registration, RegistrationAnswer]{
		"register", nodeJSONCoder[Registration](), jsonCoder[RegistrationAnswer]()}
}

func enrollMethod() method[Registration, RegistrationAnswer] {
	return method[Registration, RegistrationAnswer]{
		"enroll", jsonCoder[Registration](), jsonCoder[RegistrationAnswer]()}
}

func admitMethod() method[model.Applicant, model.JoinAnswer] {
	return method[model.Applicant, model.JoinAnswer]{"admit", jsonCoder[model.Applicant](),
		jsonCoder[model.JoinAnswer]()}
}

func sessionsMethod() method[SessionReport, SessionAnswer] {
	return method[SessionReport, SessionAnswer]{
		"sessions", jsonCoder[SessionReport](), jsonCoder[SessionAnswer]()}
}

func imagesMethod() method[ImageQuery, ImageAnswer] {
	return method[ImageQuery, ImageAnswer]{
		"images", nodeJSONCoder[ImageQuery](), jsonCoder[ImageAnswer]()}
}

func secretsMethod() method[SecretQuery, SecretAnswer] {
	return method[SecretQuery, SecretAnswer]{
		"secrets", jsonCoder[SecretQuery](), jsonCoder[SecretAnswer]()}
}

func pollMethod() method[PollRequest, PollAnswer] {
	return method[PollRequest, PollAnswer]{
		"poll", binaryCoder(encodePollRequest, decodePollRequest), binaryCoder(encodePollAnswer, decodePollAnswer)}
}

func followMethod() method[FollowRequest, RoutingUpdate] {
	return method[FollowRequest, RoutingUpdate]{"follow", binaryCoder(encodeFollowRequest, decodeFollowRequest),
		coder[RoutingUpdate]{encodeRoutingUpdate, decodeRoutingUpdate}}
}

func reportMethod() method[Report, ReportAnswer] {
	return method[Report, ReportAnswer]{
		"report", binaryCoder(encodeReport, decodeReport), binaryCoder(encodeReportAnswer, decodeReportAnswer)}
}

func deliverMethod() method[ReportBatch, ReportBatchAnswer] {
	return method[ReportBatch, ReportBatchAnswer]{
		"deliver", binaryCoder(encodeReportBatch, decodeReportBatch),
		binaryCoder(encodeReportBatchAnswer, decodeReportBatchAnswer)}
}

// handlerFunc handles an RPC.
type handlerFunc[In, Out any] = func(context.Context, *In) (*Out, error)

// serve registers f as the handler for m.
func serve[In, Out any](methods map[string]CallFunc, m method[In, Out], f handlerFunc[In, Out]) {
	methods[m.name] = func(ctx context.Context, _ string, body []byte) ([]byte, error) {
		in, err := m.in.decode(body)
		if err != nil {
			if api.CodeOf(err) != api.CodeIncompatible {
				err = api.Errorf(api.CodeInvalid, "failed to decode the request for %s: %w", m.name, err)
			}
			return nil, err
		}
		out, err := f(ctx, in)
		if err != nil {
			return nil, err
		}
		return m.out.encode(out)
	}
}

// call invokes the method and decodes the response.
func (m method[In, Out]) call(ctx context.Context, call CallFunc, in *In) (*Out, error) {
	body, err := m.in.encode(in)
	if err != nil {
		return nil, fmt.Errorf("failed to encode the request for %s: %w", m.name, err)
	}
	body, err = call(ctx, m.name, body)
	if err != nil {
		return nil, err
	}
	out, err := m.out.decode(body)
	if err != nil {
		return nil, fmt.Errorf("failed to decode the response to %s: %w", m.name, err)
	}
	return out, nil
}
