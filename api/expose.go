package api

// Expose opens a TCP or UDP port on every edge node and forwards it to a task.
type Expose struct {
	Listen        int      // port number on the edge nodes
	Port          string   // label of the task's port, which also determines the protocol
	ProxyProtocol bool     `json:",omitempty"` // send the client's address in a PROXY v2 header (TCP only)
	From          []string `json:",omitempty"` // networks that may connect, in CIDR notation; empty allows all
}
