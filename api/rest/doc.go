// Package rest exposes the interfaces defined in package api over HTTP. The handler and the client method for each
// route are defined in the same file.
//
// api.Cluster is the public API, which servers provide as JSON. api.Dispatcher, api.Worker and api.Peer are internal
// APIs that agents call over their sessions. This package only provides the transport, not the logic behind these
// interfaces.
package rest
