package api

// The range of host ports that the scheduler assigns, inclusive. It ends below Linux's ephemeral ports.
const (
	MinDynamicPort = 20000
	MaxDynamicPort = 32000
)
