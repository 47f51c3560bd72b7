package rawexec

// NewSandbox returns a driver that runs p in a sandbox. A node's sandboxed drivers must have their Config.Dir in the
// same parent directory, where they share the user IDs.
func NewSandbox(c Config, p Program) (*Driver, error) {
	d, err := New(c)
	if err == nil {
		d.program = p
	}
	return d, err
}
