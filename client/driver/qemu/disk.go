package qemu

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"cube/api"
	"cube/client/driver"
	"cube/client/driver/sandbox"
)

// disk is what a guest boots from: a temporary overlay on the image, or a full copy of the image in a volume. The copy
// doesn't depend on the artifact, so the volume can be backed up and moved. All paths are the sandbox's.
type disk struct {
	image, format string
	path          string // the qcow2 file that the guest writes to
	volume        string // "" for an overlay
}

func findDisk(mounts []driver.Volume, options api.QEMUOptions) (*disk, error) {
	d := &disk{image: path.Join(api.ArtifactsDirectory, options.Disk), path: sandbox.HomeDir + "/disk.qcow2"}
	containsImage := func(v driver.Volume) bool { return strings.HasPrefix(d.image+"/", v.Destination+"/") }
	i := slices.IndexFunc(mounts, containsImage)
	if i < 0 {
		return nil, fmt.Errorf("disk %q is not one of the task's artifacts", options.Disk)
	}
	artifact := mounts[i]
	inner := strings.TrimPrefix(d.image, artifact.Destination)
	dir, imageName := filepath.Split(artifact.Path)
	if inner != "" {
		dir, imageName = artifact.Path, inner[1:]
	}
	var err error
	d.format, err = readFormat(dir, imageName)
	if err != nil {
		return nil, fmt.Errorf("cannot use disk %q: %w", options.Disk, err)
	}
	if options.Volume == "" {
		return d, nil
	}
	i = slices.IndexFunc(mounts, func(v driver.Volume) bool { return v.Name == options.Volume && !v.ReadOnly })
	if i < 0 {
		return nil, fmt.Errorf("the task has no writable volume %q for its disk", options.Volume)
	}
	volume := mounts[i]
	// A cached artifact is named after its content, so the disk has the same name on every node.
	imageID := filepath.Base(artifact.Path) + inner
	sum := sha256.Sum256([]byte(imageID))
	diskName := fmt.Sprintf("disk-%.8x.qcow2", sum)
	d.volume = volume.Destination
	d.path = path.Join(d.volume, diskName)
	return d, checkVolume(volume, diskName)
}

// checkVolume refuses a volume whose disk came from another image. Booting that disk would ignore the update, and
// replacing it would lose the guest's data.
func checkVolume(v driver.Volume, name string) error {
	_, err := readFormat(v.Path, name)
	if err == nil {
		return nil
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("cannot use %s in volume %q: %w", name, v.Name, err)
	}
	others, err := fs.Glob(os.DirFS(v.Path), "disk-*.qcow2")
	if len(others) > 0 {
		return fmt.Errorf("volume %q has a disk that was made from another artifact: go back to that artifact, use a new volume, or keep the disk by renaming %.40q to %q", v.Name, others[0], name)
	}
	return err
}

// readFormat returns the format of an image. It runs as root, so it stays inside dir and only reads the header.
func readFormat(dir, name string) (string, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return "", err
	}
	defer root.Close()
	f, err := root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0) // opening a pipe would block
	if err != nil {
		return "", err
	}
	defer f.Close()
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() {
		return "", errors.New("it is not a regular file")
	}
	var sector [512]byte
	if _, err := io.ReadFull(f, sector[:]); err != nil {
		return "", fmt.Errorf("failed to read its first sector: %w", err)
	}
	return formatOf(sector)
}

// formatOf refuses images that refer to other files. See docs/interop/qcow2 in QEMU's source for the header.
func formatOf(sector [512]byte) (string, error) {
	const (
		versionAt     = 4
		backingFileAt = 8
		featuresAt    = 72
		externalData  = 1 << 2
		fix           = "convert it with 'qemu-img convert -O qcow2'"
	)
	qcow := bytes.HasPrefix(sector[:], []byte("QFI\xfb"))
	order := binary.BigEndian
	bootable := bytes.HasSuffix(sector[:], []byte{0x55, 0xaa})
	hasFeatureBits := order.Uint32(sector[versionAt:]) > 2
	hasExternalData := hasFeatureBits && order.Uint64(sector[featuresAt:])&externalData != 0
	switch {
	case !qcow && bootable:
		return "raw", nil
	case !qcow:
		return "", errors.New("it is neither a qcow2 image nor a bootable raw image: " + fix)
	case order.Uint64(sector[backingFileAt:]) != 0:
		return "", errors.New("it has a backing file: if you trust it, " + fix)
	case hasExternalData:
		return "", errors.New("it has an external data file: if you trust it, " + fix)
	}
	return "qcow2", nil
}

// blockdev returns the value of -blockdev. It is JSON, so a comma in a path can't add an option.
func (d *disk) blockdev() string {
	node := map[string]any{"driver": "qcow2", "node-name": "disk", "discard": "unmap",
		"file": map[string]string{"driver": "file", "filename": d.path}}
	if d.volume != "" {
		node["backing"] = nil // another task may have changed the file since the check
	}
	text, _ := json.Marshal(node) // cannot fail for these types
	return string(text)
}
