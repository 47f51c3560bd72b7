// Package lib groups the libraries that the product imports. Each does one thing that needs no cluster, such as
// replacing a file atomically, bounding memory, or reading the format of restic, PostgreSQL or a container image.
//
// They may import packages api and model, but not the protocol.
package lib
