// Package tools groups the programs that work on Cube itself: the benchmarks, the release build, the quickstart, and
// the generator of the API's schemas.
//
// The product imports none of them.
package tools
