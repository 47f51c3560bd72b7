package notify

import (
	"fmt"
	"slices"
	"strings"
)

// Describe returns the settings that should match on all servers, keyed by a name that people can read. It leaves out
// file names, which may differ between servers, and replaces each URL with its fingerprint. If fingerprint is nil, it
// omits the URLs. Describe reads the webhooks' URL files.
func (s *Settings) Describe(fingerprint func(url string) string) map[string]string {
	config, _ := s.get()
	settings := map[string]string{}
	var webhooks []string
	for _, w := range config.Webhooks {
		webhooks = append(webhooks, w.describe())
		if fingerprint == nil {
			continue
		}
		value := "unavailable (url_file is missing or invalid)"
		if c, err := (&endpoint{urlFile: w.URLFile}).load(); err == nil {
			value = fingerprint(c.url)
		}
		settings[fmt.Sprintf("the URL fingerprint of notify %q", w.Name)] = value
	}
	slices.Sort(webhooks)
	settings["notify"] = strings.Join(webhooks, " and ")
	return settings
}

func (w Webhook) describe() string {
	events := strings.Trim(fmt.Sprint(w.On), "[]") // The events are always in the order of api.NotifyEvents.
	if len(w.Namespaces) > 0 {
		events += " in namespaces " + strings.Join(slices.Sorted(slices.Values(w.Namespaces)), ", ")
	}
	return fmt.Sprintf("%q (%s)", w.Name, events)
}
