// Package version defines Cube's version number.
package version

// Number is the version of this source tree. Release versions have no "-dev" suffix.
const Number = "0.1.0-dev"
