package docker

import (
	"reflect"
	"testing"

	"github.com/docker/docker/api/types/container"
)

// TestAttackHostConfig sets each unused field of HostConfig in turn. TestHostConfigIsAllowed lists the used ones.
func TestAttackHostConfig(t *testing.T) {
	c := everything()
	build := func() *container.HostConfig {
		o, err := parseOptions(c.Options)
		if err != nil {
			t.Fatal(err)
		}
		return hostConfig(c, o, true)
	}
	if checkHostConfig(build(), c) == nil {
		t.Error("a runtime that the node doesn't allow was accepted")
	}
	c.Access.Runtimes = []string{"runsc"}
	if err := checkHostConfig(build(), c); err != nil {
		t.Fatal(err)
	}
	attacks := map[string]func(*container.HostConfig){
		"other source": func(h *container.HostConfig) { h.Mounts[0].Source = "/" },
		"writable":     func(h *container.HostConfig) { h.Mounts[1].ReadOnly = false },
		"propagation":  func(h *container.HostConfig) { h.Mounts[0].BindOptions.Propagation = "rshared" },
		"other device": func(h *container.HostConfig) { h.Devices[0].PathOnHost = "/dev/sda" },
		"no seccomp":   func(h *container.HostConfig) { h.SecurityOpt = append(h.SecurityOpt, "seccomp=unconfined") },
		"Binds":        func(h *container.HostConfig) { h.Binds = []string{"/:/host:ro"} },
		"capability":   func(h *container.HostConfig) { h.CapAdd = append(h.CapAdd, "NET_RAW") },
		"processes":    func(h *container.HostConfig) { h.PidsLimit = nil },
		"sysctl":       func(h *container.HostConfig) { h.Sysctls["net.ipv4.conf.all.proxy_arp"] = "1" },
		"remount":      func(h *container.HostConfig) { h.Tmpfs["/link"] = "rw,remount" },
	}
	for _, f := range reflect.VisibleFields(reflect.TypeFor[container.HostConfig]()) {
		field := func(h *container.HostConfig) reflect.Value { return reflect.ValueOf(h).Elem().FieldByIndex(f.Index) }
		if field(build()).IsZero() && attacks[f.Name] == nil {
			attacks[f.Name] = func(h *container.HostConfig) { setNonZero(field(h)) }
		}
	}
	for name, attack := range attacks {
		h := build()
		attack(h)
		if checkHostConfig(h, c) == nil {
			t.Errorf("%s was accepted", name)
		}
	}
}

func setNonZero(v reflect.Value) {
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(true)
	case reflect.String:
		v.SetString("host")
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 0, 0)) // An empty MaskedPaths would unmask /proc.
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
	case reflect.Array:
		setNonZero(v.Index(0))
	default:
		v.Set(reflect.ValueOf(1).Convert(v.Type()))
	}
}
