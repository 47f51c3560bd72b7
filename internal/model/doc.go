// Package model holds the types that Cube's own parts share, and that users never see: the rows of the state, the
// scheduler's plans, what servers and nodes tell each other, and the cluster's keys. It builds on package api, and has
// the same units.
//
// It is pure: it never performs I/O, reads the clock or generates random numbers. Values read from the state are
// shared, and must be copied before being modified.
package model
