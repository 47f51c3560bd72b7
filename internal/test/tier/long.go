//go:build long

package tier

// Long reports whether the test was built with the tag "long".
const Long = true
