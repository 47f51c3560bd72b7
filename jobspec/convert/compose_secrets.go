package convert

import (
	"cmp"
	"path"
	"strings"

	"cube/api"
)

// readSecrets mounts each secret where Compose would. The values are left to the user; see adviseOnSecret.
func (s *service) readSecrets(e entry) {
	for _, t := range e.value.items {
		name := cmp.Or(t.get("source").scalar(), t.scalar())
		file := cmp.Or(t.get("target").scalar(), name)
		if _, err := api.CheckSecretName(name); err != nil || strings.Contains(name, ":") {
			s.drop(t.line, "secrets", "Cube can't use "+short(name)+" as the name of a secret",
				"use letters, digits, hyphens, underscores and dots")
			continue
		}
		if !path.IsAbs(file) {
			file = "/run/secrets/" + file
		}
		secret := s.task.block("secret", name, t.line).named(s.path + ".secrets")
		secret.attr("file", s.expand(file, t.line, false, 0).String(), t.line)
		for _, option := range t.entries {
			if option.key != "source" && option.key != "target" && !strings.HasPrefix(option.key, "x-") {
				s.drop(option.line, "secrets."+short(option.key), "every user can read the file",
					"set owner or mode in the secret block")
			}
		}
	}
}

// adviseOnSecret names the command that stores the value of a top-level secret.
func (c *compose) adviseOnSecret(secret entry) {
	command := "cube secret set " + short(secret.key)
	if file := secret.value.get("file").scalar(); file != "" {
		command += " <" + short(file)
	}
	c.warn(secret.line, "secrets."+short(secret.key), "the value is not part of the task file",
		"store it with '"+command+"'")
}
