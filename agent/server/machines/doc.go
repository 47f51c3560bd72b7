// Package machines groups the subsystems that decide which machines belong to the cluster, and whether a node is up,
// draining or down. Package membership admits and removes machines, and package nodes watches them.
//
// It may import the groups core and images.
package machines
