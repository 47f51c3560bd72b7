// Package packing replays a cluster trace against Cube's scheduler and the algorithms used by other orchestrators. For
// each algorithm, it reports the fraction of requested resources that was placed and the minimum number of nodes
// required.
//
// Cube is measured by running the real scheduler on a schedtest.World, with one evaluation per arrival. The other
// algorithms are reimplemented on a simple node model (CPU, memory and free capacity per GPU). Every decision is
// validated against that model, and the run fails if an algorithm rejects a task that would have fit.
package packing
