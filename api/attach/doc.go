// Package attach connects a user's terminal to a command running on a node. All of the command's streams are
// multiplexed over a single connection. Intermediate servers forward the bytes unchanged.
//
// Data in both directions is framed. Each frame consists of a one-byte kind, a four-byte big-endian payload length, and
// the payload. The client sends input, EOF, terminal size changes and signals. The node sends output, flow control
// window updates, and finally the exit status. Each side sends a keepalive every 15 seconds and disconnects if it
// receives nothing for a minute.
//
// The client only sends as much input as the node can buffer. Otherwise, a command that doesn't read its input would
// stall the connection, and signals couldn't get through. Output needs no flow control because the node has no urgent
// frames to send.
package attach
