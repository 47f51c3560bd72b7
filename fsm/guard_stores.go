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
		name := strings.NewReplacer(",", "%2C", " ", "%20").Replace(old.To) // Those separate the names in a consent.
		loss := api.Loss{Kind: api.LossStore, Name: name, Store: old.To}
		if i := slices.IndexFunc(next, func(b api.BackupStore) bool { return b.To == old.To }); i >= 0 {
			loss.Keep = next[i].Kept()
		}
		if loss.Keep < old.Kept() {
			c.Losses = append(c.Losses, loss)
		}
	}
}
