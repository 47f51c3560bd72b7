package model

import (
	"time"

	"cube/api"
)

// RegistryTimeout is how long a node waits for the digest of a tag. A lookup takes several requests.
const RegistryTimeout = 8 * time.Second

// TagQuery asks a node what an image's tag stands for.
type TagQuery struct {
	JobImage
	Driver string
	NoHost bool // see Job.NoHost
	// Pinned means that the tag must come from a registry, so that an image built on the node doesn't count.
	Pinned bool
	// Local prefers the digest of the image that the node has under the tag. See api.PullMissing.
	Local bool
	// Access makes a denial an answer instead of an error. See TagAnswer.Denied.
	Access bool `json:",omitempty"`
	// Copies asks for TagAnswer.Copies instead of the digest.
	Copies bool
	// Volumes asks for TagAnswer.Facts instead, and says where to look. The image may then have a digest.
	Volumes ImageOrigin `json:",omitempty"`
	// OnNode asks for TagAnswer.Pin instead.
	OnNode *LocalImageQuery `json:",omitempty"`
}

// RevealsEngine reports whether the answer can reveal an image that somebody else has put into the node's engine.
func (q TagQuery) RevealsEngine() bool {
	if q.Volumes != "" {
		return !api.IsPinned(q.Image)
	}
	return q.OnNode != nil || q.Copies || !q.Pinned
}

// LocalImageQuery asks for the image that a node itself has under a tag.
type LocalImageQuery struct {
	Digest string `json:",omitempty"` // the one that the job has for the tag so far
	Always bool   `json:",omitempty"` // answer with a local pin even if the image came from a registry
	Keep   bool   `json:",omitempty"` // keep the image of a local pin, because a version is about to use it
}

// ImageOrigin is where a node reads an image's configuration.
type ImageOrigin string

// The origins, cheapest first.
const (
	FromNode     ImageOrigin = "node"     // the images that it has
	FromRegistry ImageOrigin = "registry" // without the layers; the image must have a digest
	FromPull     ImageOrigin = "pull"     // like FromNode, but it pulls a missing image
)

// TagAnswer is the response to a TagQuery.
type TagAnswer struct {
	// Digest is that of the registry's index for all platforms. It is empty for an image built or loaded on the node.
	Digest  string          `json:",omitempty"`
	Copies  []ImageCopy     `json:",omitempty"`
	Facts   *api.ImageFacts `json:",omitempty"`
	Pulling bool            `json:",omitempty"` // Facts is not known yet
	Denied  bool            `json:",omitempty"` // the registry would deny the node a pull
	// Pin is a local pin, or the digest of an image that came from a registry. It is empty if the node lacks the tag.
	Pin string `json:",omitempty"`
}

// ImageCopy is an image that a node has under a tag, or that it started a job's container from when it had that tag.
type ImageCopy struct {
	Image string // the tag, as it was asked for
	ID    string
	// Content is the same for all copies of one image. The ID isn't, because it depends on the engine's image store.
	Content string
	Digests []string `json:",omitempty"` // in the tag's repository
	Running bool     `json:",omitempty"` // a container of the job runs it
}

// ImageCopies compares the nodes' copies of images. The zero value is empty.
type ImageCopies struct {
	first map[[2]string]NodeImage // by name and architecture, because copies for different ones always differ
}

// NodeImage is a copy on the node with the given name.
type NodeImage struct {
	Node string
	ImageCopy
}

// Add returns an earlier copy and the new one if they have the same name but differ. Otherwise, it returns nil.
func (all *ImageCopies) Add(n *api.Node, c ImageCopy) *[2]NodeImage {
	if all.first == nil {
		all.first = map[[2]string]NodeImage{}
	}
	architecture, _ := n.Attribute("attr.cpu.arch")
	key := [2]string{c.Image, architecture}
	first, seen := all.first[key]
	if !seen {
		all.first[key] = NodeImage{n.Name, c}
		return nil
	}
	if first.Content != c.Content {
		return &[2]NodeImage{first, {n.Name, c}}
	}
	return nil
}
