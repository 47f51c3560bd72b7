package device

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"cube/api"
)

// tree creates the files of a simulated machine.
func tree(t *testing.T, files map[string]string) string {
	t.Helper()
	root := t.TempDir()
	for name, text := range files {
		p := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(p), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(p, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return root
}

// information returns the contents of a GPU's information file, in the format used by NVIDIA's driver.
func information(model, uuid string, minor int) string {
	return fmt.Sprintf("Model: \t\t %s\nIRQ:   \t\t 51\nGPU UUID: \t %s\nVideo BIOS: \t 92.00.19.00.10\n"+
		"Bus Type: \t PCIe\nDMA Size: \t 47 bits\n"+
		"DMA Mask: \t 0x7fffffffffff\nBus Location: \t 0000:07:00.0\nDevice Minor: \t %d\n"+
		"GPU Firmware: \t 470.82.01\nGPU Excluded:\t No\n", model, uuid, minor)
}

const (
	place   = "proc/driver/nvidia/gpus/0000:%02d:00.0/information"
	version = "NVRM version: NVIDIA UNIX x86_64 Kernel Module  470.82.01  Wed Oct 27 21:21:55 UTC 2021\n" +
		"GCC version:  gcc version 9.3.0\n"
	versionsFile = "proc/driver/nvidia/version"
)

func TestNvidiaCards(t *testing.T) {
	root := tree(t, map[string]string{
		fmt.Sprintf(place, 1):  information("NVIDIA A100-SXM4-40GB", "GPU-2", 0),
		fmt.Sprintf(place, 2):  information("Tesla T4", "GPU-3", 1),
		fmt.Sprintf(place, 10): information("NVIDIA A100-SXM4-40GB", "GPU-1", 2),
		fmt.Sprintf(place, 11): strings.Replace(information("Tesla T4", "GPU-4", 3), "\t No", "\t Yes", 1),
		versionsFile:           version,
		"proc/driver/nvidia/capabilities/gpu0/mig/config": "",
	})
	got, err := (&Finder{Root: root}).Find()
	about := map[string]string{"vendor": "nvidia", "driver_version": "470.82.01"}
	want := []api.DeviceGroup{
		{Type: "gpu", Model: "A100-SXM4-40GB", IDs: []string{"GPU-1", "GPU-2"}, Attributes: about},
		{Type: "gpu", Model: "Tesla T4", IDs: []string{"GPU-3"}, Attributes: about},
	}
	if diff := cmp.Diff(want, got); diff != "" || err != nil {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}
	if err := os.RemoveAll(filepath.Join(root, fmt.Sprintf("proc/driver/nvidia/gpus/0000:%02d:00.0", 2))); err != nil {
		t.Fatal(err)
	}
	if got, err := (&Finder{Root: root}).Find(); err != nil || len(got) != 1 {
		t.Errorf("a removed GPU is still listed: %+v, %v", got, err)
	}
}

func TestNoDevices(t *testing.T) {
	for name, files := range map[string]map[string]string{
		"nothing": nil, "no card": {versionsFile: version}, "no text": {versionsFile: "",
			"proc/driver/nvidia/gpus/x": ""},
	} {
		if got, err := (&Finder{Root: tree(t, files)}).Find(); got != nil || err != nil {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
	}
	if _, err := (&Finder{Root: "/"}).Find(); err != nil && strings.Contains(err.Error(), "\n") {
		t.Errorf("this machine: %v", err)
	}
}

// Each unusable GPU is reported on one line with its name. The other GPUs remain available.
func TestUnusableGPUs(t *testing.T) {
	for name, c := range map[string]struct {
		file, part, says string
	}{
		"no UUID yet": {information("A", "GPU-????????-????-????-????-????????????", 0), "", "not initialized"},
		"no UUID":     {"Model: A\n", "", "did not report a UUID"},
		"no model":    {"GPU UUID: GPU-1\n", "", "did not report the GPU model"},
		"nothing":     {"", "", "did not report a UUID"},
		"noise":       {"\x00\xff:::\n::\n", "", "did not report a UUID"},
		"MIG": {information("A", "GPU-1", 4), "proc/driver/nvidia/capabilities/gpu4/mig/gi7/access",
			"MIG partitions"},
	} {
		files := map[string]string{fmt.Sprintf(place, 7): c.file, fmt.Sprintf(place, 8): information("B", "GPU-8", 8)}
		if c.part != "" {
			files[c.part] = ""
		}
		got, err := (&Finder{Root: tree(t, files)}).Find()
		if err == nil || !strings.HasPrefix(err.Error(), "GPU 0000:07:00.0: ") ||
			!strings.Contains(err.Error(), c.says) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: %v, want one line containing %q", name, err, c.says)
		}
		if len(got) != 1 || got[0].Model != "B" || got[0].Attributes["driver_version"] != "" {
			t.Errorf("%s: %+v", name, got)
		}
	}
	// An unexpected UUID is reported as an error.
	if got, err := (&Finder{Root: tree(t, map[string]string{fmt.Sprintf(place, 7): information("A", "a, b",
		0)})}).Find(); got != nil || err == nil || !strings.Contains(err.Error(), "comma") {
		t.Errorf("%+v, %v", got, err)
	}
}

func TestDriverVersions(t *testing.T) {
	for text, want := range map[string]string{
		version: "470.82.01",
		"NVRM version: NVIDIA UNIX Open Kernel Module for x86_64  535.54.03  (user@host)  Tue\n": "535.54.03",
		"":               "",
		"no number here": "",
	} {
		if got := driverVersion(filepath.Join(tree(t, map[string]string{"v": text}), "v")); got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}

func TestStaticDevices(t *testing.T) {
	got, err := Static([]Block{
		{Type: "kvm", Count: 2, Attributes: map[string]string{"path": "/dev/kvm"}},
		{Type: "gpu", Model: "T4", Count: 1},
		{Type: "gpu", Model: "A100", IDs: []string{"GPU-2", "GPU-1"},
			Attributes: map[string]string{"vendor": "nvidia", "memory_gib": "40"}},
		{Type: "gpu", Model: "V100", Count: 1},
		{Type: "fuse", IDs: []string{"/dev/fuse"}},
	})
	want := []api.DeviceGroup{
		{Type: "fuse", IDs: []string{"/dev/fuse"}},
		{Type: "gpu", Model: "A100", IDs: []string{"GPU-1", "GPU-2"},
			Attributes: map[string]string{"vendor": "nvidia", "memory_gib": "40"}},
		{Type: "gpu", Model: "T4", IDs: []string{"gpu-00"}},
		{Type: "gpu", Model: "V100", IDs: []string{"gpu-01"}},
		{Type: "kvm", IDs: []string{"kvm-00", "kvm-01"}, Attributes: map[string]string{"path": "/dev/kvm"}},
	}
	if diff := cmp.Diff(want, got); diff != "" || err != nil {
		t.Fatalf("%v (-want +got):\n%s", err, diff)
	}
	for i, path := range []string{"/dev/fuse", "", "", "", "/dev/kvm"} {
		if p := Path(&got[i], got[i].IDs[0]); p != path || (Vendor(&got[i]) == VendorNvidia) != (i == 1) {
			t.Errorf("%s %s is the file %q of vendor %q", got[i].Type, got[i].IDs[0], p, Vendor(&got[i]))
		}
	}
}

func TestInvalidBlocks(t *testing.T) {
	path, vendor := func(p string) map[string]string { return map[string]string{"path": p} },
		map[string]string{"vendor": "nvidia"}
	for says, blocks := range map[string][]Block{
		"ids and count cannot":                         {{Type: "gpu", IDs: []string{"a"}, Count: 1}},
		"either ids or a count":                        {{Type: "gpu"}},
		"a count between 1 and 64":                     {{Type: "gpu", Count: 65}},
		"either ids or a count between":                {{Type: "gpu", Count: -1}},
		"the type must contain only lowercase letters": {{Type: "My GPU", Count: 1}},
		"the type must not be empty":                   {{Count: 1}},
		"comma":                                        {{Type: "gpu", IDs: []string{"a,b"}}},
		"is already used by device": {{Type: "gpu", IDs: []string{"a"}},
			{Type: "nic", IDs: []string{"a"}}},
		"path is not allowed": {{Type: "gpu", IDs: []string{"a"},
			Attributes: map[string]string{"path": "/dev/x", "vendor": "nvidia"}}},
		"count is not allowed":            {{Type: "gpu", Count: 1, Attributes: vendor}},
		"got \"dev/kvm\"":                 {{Type: "gpu", Count: 1, Attributes: path("dev/kvm")}},
		"got \"/dev/../etc\"":             {{Type: "gpu", Count: 1, Attributes: path("/dev/../etc")}},
		"got \"/dev/a:/b\"":               {{Type: "gpu", Count: 1, Attributes: path("/dev/a:/b")}},
		"path must not be set":            {{Type: "gpu", IDs: []string{"/dev/a"}, Attributes: path("/dev/b")}},
		"invalid path \"/dev//a\" in ids": {{Type: "gpu", IDs: []string{"/dev//a"}}},
		`attribute name "model" is reserved`: {{Type: "gpu", Count: 1,
			Attributes: map[string]string{"model": "x"}}},
	} {
		_, err := Static(blocks)
		if err == nil || !strings.HasPrefix(err.Error(), "device \"") || !strings.Contains(err.Error(), says) ||
			strings.Contains(err.Error(), "\n") {
			t.Errorf("%+v: %v, want one line containing %q", blocks, err, says)
		}
	}
}

func TestConfigurationOverridesGPUs(t *testing.T) {
	root := tree(t, map[string]string{
		versionsFile:          version,
		fmt.Sprintf(place, 1): information("NVIDIA A100-PCIE", "GPU-1", 0), fmt.Sprintf(place,
			2): information("NVIDIA A100-PCIE", "GPU-2", 1),
		fmt.Sprintf(place, 3): information("Tesla T4", "GPU-3", 2), fmt.Sprintf(place, 4): information("Tesla T4",
			"GPU-4", 3),
	})
	if err := os.Mkdir(filepath.Join(root, "dev"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("/dev/null", filepath.Join(root, "dev/card")); err != nil {
		t.Fatal(err)
	}
	static, err := Static([]Block{
		{Type: "gpu", IDs: []string{"GPU-1", "GPU-3", "GPU-9"}, Attributes: map[string]string{"memory_gib": "40"}},
		{Type: "card", Model: "special", IDs: []string{"GPU-4"},
			Attributes: map[string]string{"path": "/dev/card", "driver_version": "mine"}},
	})
	if err != nil {
		t.Fatal(err)
	}
	about := func(more ...string) map[string]string {
		m := map[string]string{"vendor": "nvidia", "driver_version": "470.82.01"}
		for i := 0; i < len(more); i += 2 {
			m[more[i]] = more[i+1]
		}
		return m
	}
	want := []api.DeviceGroup{
		{Type: "card", Model: "special", IDs: []string{"GPU-4"}, Attributes: static[0].Attributes},
		{Type: "gpu", IDs: []string{"GPU-9"}, Attributes: map[string]string{"memory_gib": "40"}},
		{Type: "gpu", Model: "A100-PCIE", IDs: []string{"GPU-1"}, Attributes: about("memory_gib", "40")},
		{Type: "gpu", Model: "A100-PCIE", IDs: []string{"GPU-2"}, Attributes: about()},
		{Type: "gpu", Model: "Tesla T4", IDs: []string{"GPU-3"}, Attributes: about("memory_gib", "40")},
	}
	for range 2 { // run it twice, because Find must not modify the configuration
		got, err := (&Finder{Root: root, Static: static}).Find()
		if diff := cmp.Diff(want, got); diff != "" || err != nil {
			t.Errorf("%v (-want +got):\n%s", err, diff)
		}
	}
}

// A configured device is available as long as its file exists.
func TestDeviceFiles(t *testing.T) {
	static, err := Static([]Block{
		{Type: "gpu", Model: "A100", IDs: []string{"GPU-1"},
			Attributes: map[string]string{"vendor": "nvidia", "memory_gib": "40"}},
		{Type: "fuse", IDs: []string{"/dev/fuse", "/dev/fuse2"}},
		{Type: "kvm", Count: 3, Attributes: map[string]string{"path": "/dev/kvm"}},
	})
	if err != nil {
		t.Fatal(err)
	}
	root := tree(t, map[string]string{"dev/kvm": "a plain file",
		fmt.Sprintf(place, 1): information("NVIDIA A100-PCIE", "GPU-1", 0), fmt.Sprintf(place,
			2): information("NVIDIA A100-PCIE", "GPU-2", 1)})
	device := func(name string) {
		t.Helper()
		if err := os.Symlink("/dev/null", filepath.Join(root, name)); err != nil {
			t.Fatal(err)
		}
	}
	device("dev/fuse")
	f := &Finder{Root: root, Static: static}
	want := []api.DeviceGroup{
		{Type: "fuse", IDs: []string{"/dev/fuse"}}, static[1],
		{Type: "gpu", Model: "A100-PCIE", IDs: []string{"GPU-2"}, Attributes: map[string]string{"vendor": "nvidia"}},
	}
	got, err := f.Find()
	if diff := cmp.Diff(want, got); diff != "" || err == nil ||
		err.Error() != "device fuse: /dev/fuse2 does not exist; device kvm: /dev/kvm is not a device" {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}
	device("dev/fuse2")
	if err := os.Remove(filepath.Join(root, "dev/kvm")); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(filepath.Join(root, "dev/kvm"), 0o755); err != nil { // a directory such as /dev/dri
		t.Fatal(err)
	}
	if got, err := f.Find(); err != nil || len(got) != 4 || len(got[0].IDs) != 2 || len(got[3].IDs) != 3 {
		t.Errorf("%+v, %v", got, err)
	}
	if len(f.Static[0].IDs) != 2 || len(f.Static[2].IDs) != 3 {
		t.Errorf("Find modified the configuration: %+v", f.Static)
	}
}
