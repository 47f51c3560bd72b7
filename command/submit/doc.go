// Package submit turns the files on this computer into a submission. It owns all that a command knows about a project:
// its task files or Compose files, its variables, the images of its builds, artifacts and seeds, and the data that it
// has left in the local Docker engine. It also converts other formats to task files, and pushes single images.
//
// Start with Project in project.go: Read creates one, and Plan and Submit list the steps that follow. A project's
// files are only opened through Files and package project, which confines a project to what it may read.
package submit
