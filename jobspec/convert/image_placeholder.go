package convert

const (
	writeImage = "write the name of the image here"
	buildImage = "build it, push it to a registry, and write its name here"
)

// placeholder returns a name for the image of a task that has no usable one. Without an image, the whole task would be
// lost. The name contains the job, so that no registry has an image with this name by chance.
func placeholder(job, task string) string { return quote(dnsLabel(job+"-"+task, "app")) }

// replaceImage replaces the image at the end of a path if jobspec has rejected it. It reports false if the path ends
// with something else.
func (c *conversion) replaceImage(path []*node, why string) bool {
	image := path[len(path)-1]
	if image.key != "image" || len(path) < 3 {
		return false
	}
	name := placeholder(path[0].label, path[len(path)-2].label)
	if image.value == name {
		return false
	}
	c.drop(image.origin, title(path), why, "")
	image.value = name
	image.note(writeImage)
	return true
}
