package docker

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/client/driver"
	"cube/internal/lib/atomicfile"
)

// pulledImages tracks the images that the driver has added to the engine. The list is stored in a file because existing
// images can't be labeled. If the file is lost, those images are never cleaned up. All methods are safe for concurrent
// use.
type pulledImages struct {
	path string
	log  hclog.Logger

	mu     sync.Mutex
	images map[string]pulledImage // keyed by ID; the slices are append-only
}

type pulledImage struct {
	Names  []string // canonical names that the driver has added
	Public []string `json:",omitempty"` // canonical names that can be pulled without a login
	// Templates lists the image references that contain runtime variables. The servers only see the uninterpolated
	// names.
	Templates []driver.ImageUse `json:",omitempty"`
}

func loadPulledImages(dir string, log hclog.Logger) *pulledImages {
	p := &pulledImages{path: filepath.Join(dir, "images.json"), log: log}
	text, err := os.ReadFile(p.path)
	if err == nil {
		err = json.Unmarshal(text, &p.images)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn("failed to read the list of pulled images; previously pulled images will not be garbage collected",
			"file", p.path, "error", err)
	}
	if err != nil || p.images == nil {
		p.images = map[string]pulledImage{}
	}
	return p
}

// recordPull records a successful pull. The caller passes in the images that existed before the pull, so that the
// driver does not take ownership of preexisting images or names.
func (d *Driver) recordPull(ctx context.Context, name string, before map[string]imageNames) {
	i, err := d.inspectImage(ctx, name)
	if err != nil {
		d.log.Warn("failed to inspect pulled image; it will not be garbage collected", "image", name, "error", err)
		return
	}
	p := d.pulled
	p.mu.Lock()
	defer p.mu.Unlock()
	record, ours := p.images[i.ID]
	if _, existed := before[i.ID]; existed && !ours {
		return
	}
	name = api.CanonicalImage(name)
	foreign := false
	for id, names := range before {
		if slices.Contains(names.tags, name) && !slices.Contains(p.images[id].Names, name) {
			foreign = true
		}
	}
	if !foreign && !slices.Contains(record.Names, name) {
		record.Names = append(record.Names, name)
	}
	p.images[i.ID] = record
	p.save()
}

// addLoaded records an image loaded from the cluster's image store. The driver always owns the image's local name,
// while the servers identify the image by the name used in the job.
func (p *pulledImages) addLoaded(id string, use driver.ImageUse) {
	p.mu.Lock()
	if record := p.images[id]; !slices.Contains(record.Names, use.Name) {
		record.Names = append(record.Names, use.Name)
		p.images[id] = record
	}
	p.mu.Unlock()
	p.addTemplate(id, use)
}

// addTemplate records that an image name containing runtime variables resolved to the given image ID.
func (p *pulledImages) addTemplate(id string, use driver.ImageUse) {
	p.mu.Lock()
	defer p.mu.Unlock()
	record, ours := p.images[id]
	if !ours {
		return
	}
	if use.Name != use.Written && !slices.Contains(record.Templates, use) {
		record.Templates = append(record.Templates, use)
		p.images[id] = record
		p.save()
	}
}

// markPublic records that anyone can pull an image by the given name, so that later starts don't have to contact the
// registry.
func (p *pulledImages) markPublic(id, name string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if record, ours := p.images[id]; ours && !slices.Contains(record.Public, name) {
		record.Public = append(record.Public, name)
		p.images[id] = record
		p.save()
	}
}

func (p *pulledImages) isPublic(id, name string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Contains(p.images[id].Public, name)
}

func (p *pulledImages) forget(id string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.images, id)
	p.save()
}

func (p *pulledImages) all() map[string]pulledImage {
	p.mu.Lock()
	defer p.mu.Unlock()
	return maps.Clone(p.images)
}

// save writes the list to disk. The caller must hold p.mu. Errors are logged rather than returned, so that images can
// still be removed when the disk is full.
func (p *pulledImages) save() {
	text, err := json.Marshal(p.images)
	if err == nil {
		err = atomicfile.Write(p.path, text)
	}
	if err != nil {
		p.log.Warn("failed to save the list of pulled images", "error", err)
	}
}
