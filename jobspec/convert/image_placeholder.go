package convert

const setImageAdvice = "set the image name here"

// placeholder returns a placeholder image name, so that a task without a valid image can still be converted. The job
// name is included to avoid accidentally matching a public image.
func placeholder(job, task string) string { return quote(dnsLabel(job+"-"+task, "app")) }

// replaceImage replaces an invalid image with a placeholder. It returns false if the last node in path is not an image.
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
	image.note(setImageAdvice)
	return true
}
