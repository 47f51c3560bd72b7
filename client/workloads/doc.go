// Package workloads groups what starts instances and looks after them while they run: health checks, exec sessions, the
// order in which the kernel kills, and the machine's shutdown. Start reading at package start.
//
// It may import all other groups of the client, except operations.
package workloads
