// Package packing replays the trace of a cluster with Cube's scheduler and with the algorithms of other orchestrators.
// It reports how much of the requested resources each can place, and the minimum number of nodes each needs.
//
// For Cube, it calls the real scheduler with one evaluation per arrival on a schedtest.World. The other algorithms are
// re-implemented on a simple model of the nodes (CPU, memory and the free part of each GPU). Every decision is
// validated against that model, and the run fails if an algorithm rejects a task that would have fit.
package packing
