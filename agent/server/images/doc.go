// Package images stores pushed and built images. It receives their layers, copies them between servers, delivers them
// to nodes, and deletes those that nothing needs. It also pins the images of submitted jobs to their digests, including
// those in registries. Package imagestore has the files. Start reading at service.go.
//
// Of the server's other groups, it only imports core.
package images
