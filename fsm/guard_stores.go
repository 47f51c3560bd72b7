package fsm

import (
	"slices"
	"strings"

	"cube/api"
)

// stores finds the backup stores that the settings no longer have.
func (c *comparison) stores() {
	for _, old := range c.before.Settings().Backups {
		if slices.ContainsFunc(c.after.Settings().Backups, func(b api.BackupStore) bool { return b.To == old.To }) {
			continue
		}
		name := strings.NewReplacer(",", "%2C", " ", "%20").Replace(old.To) // Those separate the names in a consent.
		c.Losses = append(c.Losses, api.Loss{Kind: api.LossStore, Name: name, Store: old.To})
	}
}
