// Package core groups what every feature of a node builds on: the connection to the servers, the data directory, the
// node's description, and the runner with the state machine of an instance. Start reading at package runner.
//
// Of the client's other groups, it only imports driver.
package core
