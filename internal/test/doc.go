// Package test groups the tests that span several packages, and what tests share. Package cubetest runs whole clusters
// on virtual time, package e2e runs the real binary with Docker, and package floors checks the structure of the code.
//
// The product imports none of them.
package test
