package fsm

import (
	"slices"
	"strings"

	"cube/api"
)

// stores finds the backup stores that the settings no longer have, and those that would keep fewer backups.
func (c *comparison) stores() {
	next := c.after.Settings().Backups
	for _, old := range c.before.Settings().Backups {
		// Escape commas and spaces, because they separate the names in a consent.
		name := strings.NewReplacer(",", "%2C", " ", "%20").Replace(old.To)
		loss := api.Loss{Kind: api.LossStore, Name: name, Store: old.To}
		if i := slices.IndexFunc(next, func(b api.BackupStore) bool { return b.To == old.To }); i >= 0 {
			loss.Keep = next[i].Kept()
		}
		if loss.Keep < old.Kept() {
			c.Losses = append(c.Losses, loss)
		}
	}
}

// droppedSettings finds the settings that an incomplete file would remove. They would be lost, because nobody can read
// their credentials back.
func (c *comparison) droppedSettings() {
	kept := guardedSettings(c.after.Settings())
	for _, name := range guardedSettings(c.before.Settings()) {
		if !slices.Contains(kept, name) {
			c.Losses = append(c.Losses, api.Loss{Kind: api.LossSetting, Name: name})
		}
	}
}

// guardedSettings names the settings besides stores that connect the cluster to other services.
func guardedSettings(s *api.Settings) (names []string) {
	for _, w := range s.Webhooks {
		names = append(names, "notify/"+w.Name)
	}
	if s.Heartbeat != nil {
		names = append(names, "heartbeat/url")
	}
	if s.ACME.EABKey != "" {
		names = append(names, "acme/eab_key")
	}
	for _, p := range s.ACME.DNS {
		names = append(names, "dns/"+p.Domain)
	}
	for _, p := range s.OIDC {
		names = append(names, "oidc/"+p.Name)
	}
	return names
}
