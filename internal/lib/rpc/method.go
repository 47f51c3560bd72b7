package rpc

import (
	"context"
	"encoding/json"
	"fmt"

	"cube/api"
)

// CallFunc is the signature of an RPC between agents. It is implemented by sessions on the client side and by
// NewRPCHandler on the server side.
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

func registerMethod() method[api.Registration, api.RegistrationAnswer] {
	return method[api.Registration, api.RegistrationAnswer]{
		"register", jsonCoder[api.Registration](), jsonCoder[api.RegistrationAnswer]()}
}

func enrollMethod() method[api.Registration, api.RegistrationAnswer] {
	return method[api.Registration, api.RegistrationAnswer]{
		"enroll", jsonCoder[api.Registration](), jsonCoder[api.RegistrationAnswer]()}
}

func admitMethod() method[api.Applicant, api.JoinAnswer] {
	return method[api.Applicant, api.JoinAnswer]{"admit", jsonCoder[api.Applicant](), jsonCoder[api.JoinAnswer]()}
}

func sessionsMethod() method[api.SessionReport, api.SessionAnswer] {
	return method[api.SessionReport, api.SessionAnswer]{
		"sessions", jsonCoder[api.SessionReport](), jsonCoder[api.SessionAnswer]()}
}

func imagesMethod() method[api.ImageQuery, api.ImageAnswer] {
	return method[api.ImageQuery, api.ImageAnswer]{
		"images", jsonCoder[api.ImageQuery](), jsonCoder[api.ImageAnswer]()}
}

func secretsMethod() method[api.SecretQuery, api.SecretAnswer] {
	return method[api.SecretQuery, api.SecretAnswer]{
		"secrets", jsonCoder[api.SecretQuery](), jsonCoder[api.SecretAnswer]()}
}

func pollMethod() method[api.PollRequest, api.PollAnswer] {
	return method[api.PollRequest, api.PollAnswer]{
		"poll", binaryCoder(encodePollRequest, decodePollRequest), binaryCoder(encodePollAnswer, decodePollAnswer)}
}

func followMethod() method[api.FollowRequest, api.RoutingUpdate] {
	return method[api.FollowRequest, api.RoutingUpdate]{"follow", binaryCoder(encodeFollowRequest, decodeFollowRequest),
		coder[api.RoutingUpdate]{encodeRoutingUpdate, decodeRoutingUpdate}}
}

func reportMethod() method[api.Report, api.ReportAnswer] {
	return method[api.Report, api.ReportAnswer]{
		"report", binaryCoder(encodeReport, decodeReport), binaryCoder(encodeReportAnswer, decodeReportAnswer)}
}

func deliverMethod() method[api.ReportBatch, api.ReportBatchAnswer] {
	return method[api.ReportBatch, api.ReportBatchAnswer]{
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
	if body, err = call(ctx, m.name, body); err != nil {
		return nil, err
	}
	out, err := m.out.decode(body)
	if err != nil {
		return nil, fmt.Errorf("failed to decode the response to %s: %w", m.name, err)
	}
	return out, nil
}
