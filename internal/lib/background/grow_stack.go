package background

import "runtime"

// GrowStack grows a new goroutine's stack to the 8 KiB that most calls need. Otherwise, the runtime grows it repeatedly
// from deep inside the call, which takes up to an eighth of a short goroutine's CPU time.
//
//go:noinline
func GrowStack() {
	var frame [5 << 10]byte
	runtime.KeepAlive(&frame)
}
