package device

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"cube/api"
)

// nvidiaFiles is the directory in which NVIDIA's kernel module lists its GPUs.
const nvidiaFiles = "proc/driver/nvidia"

// card holds a GPU's details, parsed from its "information" file in /proc.
type card struct {
	model    string
	id       string // GPU-5d3c...
	minor    string // /dev/nvidiaMINOR
	excluded bool   // The driver's configuration excludes this GPU.
}

// nvidia returns the GPUs that NVIDIA's kernel module reports, grouped by model. It also returns a message for each
// unusable GPU. Both results are empty if the module isn't loaded.
func nvidia(root string) (groups []api.DeviceGroup, problems []string) {
	dir := filepath.Join(root, nvidiaFiles)
	// The directories are named after PCI addresses, such as 0000:07:00.0.
	files, err := filepath.Glob(filepath.Join(dir, "gpus", "*", "information"))
	if err != nil || len(files) == 0 {
		return nil, nil
	}
	version := driverVersion(filepath.Join(dir, "version"))
	for _, file := range files {
		c, err := readCard(file)
		if err == nil {
			err = c.usable(dir)
		}
		switch {
		case err != nil:
			problems = append(problems, fmt.Sprintf("GPU %s: %s", filepath.Base(filepath.Dir(file)), err))
			continue
		case c.excluded:
			continue
		}
		i := 0
		for i < len(groups) && groups[i].Model != c.model {
			i++
		}
		if i == len(groups) {
			attributes := map[string]string{attributeVendor: VendorNvidia}
			if version != "" {
				attributes["driver_version"] = version
			}
			groups = append(groups, api.DeviceGroup{Type: "gpu", Model: c.model, Attributes: attributes})
		}
		groups[i].IDs = append(groups[i].IDs, c.id)
	}
	return groups, problems
}

// readCard parses lines such as "GPU UUID: \t GPU-5d3c...".
func readCard(file string) (c card, err error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return c, fmt.Errorf("failed to read GPU information from the driver: %w", err)
	}
	for line := range strings.Lines(string(text)) {
		key, value, _ := strings.Cut(line, ":")
		value = strings.TrimSpace(value)
		switch strings.TrimSpace(key) {
		case "Model":
			// Strip the vendor name, which is reported as a separate attribute.
			c.model = strings.TrimPrefix(value, "NVIDIA ")
		case "GPU UUID":
			c.id = value
		case "Device Minor":
			c.minor = value
		case "GPU Excluded":
			c.excluded = value == "Yes"
		}
	}
	return c, nil
}

// usable returns an error if the GPU can't be offered to tasks as a single device.
func (c *card) usable(dir string) error {
	switch {
	case c.excluded:
		return nil
	case c.id == "":
		return fmt.Errorf("the driver did not report a UUID for the GPU")
	case strings.Contains(c.id, "?"): // the driver has not initialized the card yet
		return fmt.Errorf(
			"the GPU is not initialized and has no UUID yet: start nvidia-persistenced or run nvidia-smi once")
	case c.model == "":
		return fmt.Errorf("the driver did not report the GPU model")
	}
	if c.minor == "" {
		return nil
	}
	parts, err := filepath.Glob(filepath.Join(dir, "capabilities", "gpu"+c.minor, "mig", "gi*"))
	if err == nil && len(parts) > 0 {
		return fmt.Errorf("the GPU is divided into MIG partitions: list the partitions in the agent configuration")
	}
	return nil
}

// driverVersion returns the version from a line such as "NVRM version: NVIDIA UNIX x86_64 Kernel Module 470.82.01 Wed
// Oct 27 21:21:55 UTC 2021". It returns "" if there is no such line.
func driverVersion(file string) string {
	text, err := os.ReadFile(file)
	if err != nil {
		return ""
	}
	number := regexp.MustCompile(`^[0-9]+(\.[0-9]+)+$`)
	first, _, _ := strings.Cut(string(text), "\n")
	for word := range strings.FieldsSeq(first) {
		if number.MatchString(word) {
			return word
		}
	}
	return ""
}
