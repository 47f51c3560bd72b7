package config

import (
	"fmt"
	"os"
	"path/filepath"
	"sort"
	"time"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/gohcl"

	"cube/api"
	"cube/api/brief"
	"cube/client/core/device"
	"cube/client/storage/volumestore"
	"cube/internal/protocol/identity"
)

// LoadConfig merges the configuration at path into c. If path is a directory, its *.hcl files are loaded in
// alphabetical order. Errors, such as those for unknown keys, include the source position.
func (c *Config) LoadConfig(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return fmt.Errorf("failed to read configuration: %w", err)
	}
	if !info.IsDir() {
		return c.loadFile(path)
	}
	files, err := filepath.Glob(filepath.Join(path, "*.hcl"))
	if err != nil {
		return fmt.Errorf("failed to list configuration files in %s: %w", path, err)
	}
	sort.Strings(files)
	if len(files) == 0 {
		return fmt.Errorf("%s does not contain any *.hcl files", path)
	}
	for _, f := range files {
		if err := c.loadFile(f); err != nil {
			return err
		}
	}
	return nil
}

func (c *Config) merge(path string, f *configFile) error {
	set(&c.Name, f.Name)
	set(&c.Datacenter, f.Datacenter)
	set(&c.DataDir, f.DataDir)
	set(&c.Bind, f.Bind)
	set(&c.Advertise, f.Advertise)
	set(&c.HTTP, f.HTTP)
	set(&c.InviteFile, f.InviteFile)
	if f.Invite != nil {
		invitation, err := identity.ParseInvitation(*f.Invite)
		if err != nil {
			return fmt.Errorf("%s: invite: %w", path, err)
		}
		c.Invitation = &invitation
	}
	set(&c.LogLevel, f.LogLevel)
	set(&c.LogJSON, f.LogJSON)
	set(&c.Debug, f.Debug)
	if f.UI != nil {
		c.DisableUI = !*f.UI
	}
	c.Join = append(c.Join, f.Join...)
	if s := f.Server; s != nil {
		c.Server.Enabled = s.Enabled == nil || *s.Enabled
		set(&c.Server.BootstrapExpect, s.BootstrapExpect)
		set(&c.Server.BootstrapKeyFile, s.BootstrapKeyFile)
		set(&c.Server.RaftMultiplier, s.RaftMultiplier)
		if err := s.applyImageStoreSize(&c.Server, path); err != nil {
			return err
		}
	}
	if s := f.Client; s != nil {
		for _, d := range s.Devices {
			c.Client.Devices = append(c.Client.Devices, device.Block(d))
		}
		if _, err := device.Static(c.Client.Devices); err != nil {
			// Validate the merged list so that duplicate IDs are detected across files.
			return fmt.Errorf("%s: client: %w", path, err)
		}
		for _, v := range s.Volumes {
			c.Client.Volumes = append(c.Client.Volumes, volumestore.Block(v))
		}
		if _, _, err := volumestore.Static(c.Client.Volumes); err != nil {
			return fmt.Errorf("%s: client: %w", path, err)
		}
		c.Client.Enabled = s.Enabled == nil || *s.Enabled
		if err := s.applyAccess(&c.Client); err != nil {
			return fmt.Errorf("%s: client: %w", path, err)
		}
		for k, v := range s.Meta {
			if c.Client.Meta == nil {
				c.Client.Meta = map[string]string{}
			}
			c.Client.Meta[k] = v
		}
		if err := mergeReserved(&c.Client.Reserved, s.Reserved, path); err != nil {
			return err
		}
		return s.ImageGC.apply(&c.Client, path)
	}
	return nil
}

// applyDriverSetting reads a setting that is a boolean or a list of namespaces. a is nil if the file doesn't have it.
func applyDriverSetting(a *hcl.Attribute, enabled *bool, allowed *api.NamespaceList) error {
	if a == nil {
		return nil
	}
	var namespaces []string
	if !gohcl.DecodeExpression(a.Expr, nil, &namespaces).HasErrors() {
		*enabled = len(namespaces) > 0
	} else if gohcl.DecodeExpression(a.Expr, nil, enabled).HasErrors() {
		return fmt.Errorf(`%s must be true, false or a list of namespaces such as ["ops"]`, a.Name)
	}
	*allowed = namespaces
	return nil
}

func (f *clientFile) applyAccess(c *Client) error {
	if err := applyDriverSetting(f.RawExec, &c.RawExec, &c.Access.RawExec); err != nil {
		return err
	}
	if err := applyDriverSetting(f.Sandbox, &c.Sandbox, &c.Access.Sandbox); err != nil {
		return err
	}
	var host bool
	if err := applyDriverSetting(f.Host, &host, &c.Access.Host); err != nil {
		return err
	}
	if host && len(c.Access.Host) == 0 {
		c.Access.Host = api.NamespaceList{api.DefaultNamespace}
	}
	if f.Runtimes != nil {
		c.Access.Runtimes = *f.Runtimes
	}
	for _, r := range f.Registries {
		if len(r.Namespaces) == 0 {
			return fmt.Errorf("registry %.80q: namespaces must not be empty", r.Prefix)
		}
		c.Access.Registries = append(c.Access.Registries,
			api.RegistryAccess{Prefix: r.Prefix, Namespaces: r.Namespaces})
	}
	return c.Access.Check()
}

func mergeReserved(to *api.Resources, from *reservedFile, path string) error {
	if from == nil {
		return nil
	}
	if from.CPU != nil {
		to.CPU = int64(*from.CPU * 1000)
	}
	set(&to.Memory, from.Memory)
	set(&to.Disk, from.Disk)
	if to.CPU < 0 || to.Memory < 0 || to.Disk < 0 {
		return fmt.Errorf("%s: client.reserved: values must not be negative", path)
	}
	return nil
}

func set[T any](to *T, from *T) {
	if from != nil {
		*to = *from
	}
}

func setDuration(to *time.Duration, from *string, path, key string) error {
	if from == nil {
		return nil
	}
	d, err := brief.ParseDuration(*from)
	if err != nil || d <= 0 {
		return fmt.Errorf("%s: %s must be a positive duration such as 30s, got %q", path, key, *from)
	}
	*to = d
	return nil
}

func (f *imageGCFile) apply(c *Client, path string) error {
	if f == nil {
		return nil
	}
	if f.Enabled != nil {
		c.KeepImages = !*f.Enabled
	}
	if err := setDuration(&c.ImageGCInterval, f.Interval, path, "client.image_gc.interval"); err != nil {
		return err
	}
	if f.Interval != nil && c.ImageGCInterval < time.Second {
		return fmt.Errorf("%s: client.image_gc.interval must be at least 1s, got %q", path, *f.Interval)
	}
	return nil
}

func (f *serverFile) applyImageStoreSize(c *Server, path string) error {
	if f.ImageStoreSize == nil {
		return nil
	}
	size, err := api.ParseBytes(*f.ImageStoreSize)
	if err != nil || size < 1<<20 {
		return fmt.Errorf(`%s: server.image_store_size must be a size of at least 1MiB, such as "50GiB", got %.40q`,
			path, *f.ImageStoreSize)
	}
	c.ImageStoreSize = size
	return nil
}
