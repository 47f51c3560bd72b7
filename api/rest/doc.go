// Package rest is the Go client for Cube's HTTP API. Client implements api.Cluster. Use NewClient for an agent on this
// machine, and NewTokenClient for any other.
//
// Package agent/httpapi serves the routes, and its tests run this client against them.
package rest
