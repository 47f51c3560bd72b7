// Package smoke runs the real binary through the four commands that Cube promises. Unlike package e2e, it needs neither
// root nor Docker, so it is part of 'make test'.
package smoke
