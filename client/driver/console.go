package driver

// Console connects a user to an instance's own program. Start runs Request.Command in place of the task's program and
// of the image's entrypoint, and connects the streams before the program can write anything. The output isn't logged.
type Console struct {
	Request *ExecRequest
	// Detached is closed when the user is gone. The driver then lets go of the streams, but leaves the instance alone.
	Detached <-chan struct{}
	// Drained is closed by the driver once all output has been copied, or the streams have failed. If Start fails, it
	// may stay open.
	Drained chan struct{}
}
