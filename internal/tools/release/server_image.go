package main

import (
	"crypto/sha256"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"strings"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// imageUser is the user that the server runs as. Distroless images use the same ID.
const imageUser = 65532

// object is a JSON object. encoding/json sorts its keys, so the output is reproducible.
type object = map[string]any

// writeServerImage writes a container image that 'docker load' accepts. It has both an OCI index and Docker's older
// manifest.json, so that engines with either image store can read it.
//
// There is no image for clients. A client in a container would see the container's resources and network instead of the
// machine's.
func (b build) writeServerImage(p platform, program, notices []byte, restic []entry) error {
	layer, err := tarred(b.date, append(serverFileSystem(program, notices), restic...)...)
	if err != nil {
		return err
	}
	var image imageArchive
	layerBlob := image.addBlob("application/vnd.oci.image.layer.v1.tar", layer)
	configBlob := image.addBlob("application/vnd.oci.image.config.v1+json", image.encode(object{
		"architecture": p.arch, "os": p.os, "created": b.date,
		"rootfs": object{"type": "layers", "diff_ids": []string{layerBlob.Digest}},
		"config": object{
			// These flags are not in Cmd, because passing any other flag to 'docker run' would replace them.
			"Entrypoint": []string{"/usr/bin/cube", "agent", "-server", "-data-dir", "/var/lib/cube"},
			"User":       fmt.Sprintf("%d:%[1]d", imageUser),
			"Env":        []string{"PATH=/usr/bin"},
			"Volumes":    object{"/var/lib/cube": object{}},
			"Labels": object{"org.opencontainers.image.version": b.version,
				"org.opencontainers.image.revision": b.commit},
		},
	}))
	const manifestType = "application/vnd.oci.image.manifest.v1+json"
	manifest := image.addBlob(manifestType, image.encode(object{
		"schemaVersion": 2, "mediaType": manifestType, "config": configBlob, "layers": []descriptor{layerBlob}}))
	tag := "cube-server:" + b.version
	manifest.Annotations = object{"io.containerd.image.name": "docker.io/library/" + tag,
		"org.opencontainers.image.ref.name": b.version}
	image.add("oci-layout", image.encode(object{"imageLayoutVersion": "1.0.0"}))
	image.add("index.json", image.encode(object{"schemaVersion": 2, "manifests": []descriptor{manifest}}))
	image.add("manifest.json", image.encode([]object{
		{"Config": configBlob.path(), "RepoTags": []string{tag}, "Layers": []string{layerBlob.path()}}}))
	if image.err != nil {
		return image.err
	}
	archive, err := tarGzip(b.date, image.entries...)
	if err != nil {
		return err
	}
	return b.write(b.fileName("cube-server", p, "image.tar.gz"), archive)
}

func serverFileSystem(program, notices []byte) []entry {
	var entries []entry
	const dirs = "etc/ etc/ssl/ etc/ssl/certs/ run/ usr/ usr/bin/ usr/share/ usr/share/cube/ var/ var/lib/"
	for dir := range strings.FieldsSeq(dirs) {
		entries = append(entries, entry{name: dir, mode: 0o755})
	}
	passwd := fmt.Appendf(nil, "root:x:0:0::/:\ncube-server:x:%d:%[1]d::/:\n", imageUser)
	return append(entries,
		entry{name: "etc/passwd", mode: 0o644, content: passwd},
		entry{name: "etc/ssl/certs/ca-certificates.crt", mode: 0o644, content: rootCertificates()},
		entry{name: "run/cube/", mode: 0o755, owner: imageUser},
		entry{name: "tmp/", mode: 0o1777},
		entry{name: "usr/bin/cube", mode: 0o755, content: program},
		entry{name: "usr/share/cube/" + noticesFile, mode: 0o644, content: notices},
		entry{name: "var/lib/cube/", mode: 0o700, owner: imageUser})
}

// rootCertificates returns the root CA certificates that a server needs to reach Let's Encrypt. They come from a module
// rather than from this machine, so that the image is reproducible.
func rootCertificates() (file []byte) {
	for root := range bundle.Roots() {
		if root.Constraint == nil { // A PEM file can't express that a root is only partially trusted.
			file = append(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate})...)
		}
	}
	return file
}

// imageArchive collects an image's files and records any encoding error.
type imageArchive struct {
	entries []entry
	err     error
}

// descriptor refers to a blob, as defined by the OCI image specification.
type descriptor struct {
	MediaType   string `json:"mediaType"`
	Digest      string `json:"digest"`
	Size        int    `json:"size"`
	Annotations object `json:"annotations,omitempty"`
}

func (d descriptor) path() string { return "blobs/" + strings.Replace(d.Digest, ":", "/", 1) }

func (a *imageArchive) add(name string, content []byte) {
	a.entries = append(a.entries, entry{name: name, mode: 0o644, content: content})
}

func (a *imageArchive) addBlob(mediaType string, content []byte) descriptor {
	d := descriptor{MediaType: mediaType, Digest: fmt.Sprintf("sha256:%x", sha256.Sum256(content)), Size: len(content)}
	a.add(d.path(), content)
	return d
}

func (a *imageArchive) encode(v any) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		a.err = err
	}
	return text
}
