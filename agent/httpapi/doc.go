// Package httpapi serves a server's subsystems over HTTP. It authorizes each request, decodes it, and describes the
// routes as an OpenAPI document. Callers are already authenticated when their requests get here.
//
// To add a route, add a Route to the list in its subject's file, and a method to rest.Client. The list of a new subject
// goes into handler.routes.
package httpapi
