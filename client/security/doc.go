// Package security groups what gives instances their secrets, templates and tokens, and keeps those off the disk.
// Start reading at package secrets.
//
// It may import the groups driver, core, images and network.
package security
