// Package operations groups what shows people how a node and its instances are doing: logs, usage, full disks and the
// facts for 'cube operator doctor'. Start reading at package logs.
//
// It may import all other groups of the client.
package operations
