//go:build !unix

package web

func fileLimit() int { return 1 << 20 }

// readWouldBlock can't tell on this system, so connections to instances are not reused.
func readWouldBlock(uintptr) bool { return false }
