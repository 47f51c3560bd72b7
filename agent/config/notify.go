package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/agext/levenshtein"
	"github.com/hashicorp/hcl/v2"

	"cube/agent/server/notify"
	"cube/api"
	"cube/api/brief"
)

const allNotifyEvents = "all"

// notifyFile is the HCL form of notify.Webhook.
type notifyFile struct {
	Name       string         `hcl:"name,label"`
	URLFile    string         `hcl:"url_file,optional"`
	URL        *hcl.Attribute `hcl:"url"` // only declared so that the error can explain why it isn't supported
	CAFile     string         `hcl:"ca_file,optional"`
	On         []string       `hcl:"on,optional"`
	Namespaces *[]string      `hcl:"namespaces"`
}

func (f *serverFile) applyNotify(c *notify.Config) error {
	if f == nil {
		return nil
	}
	for _, block := range f.Notify {
		if api.CheckName(block.Name) != nil { // Omit the name from the error in case it is the URL.
			return errors.New(`server.notify: the name must consist of lowercase letters, digits and hyphens, such as "ops"`)
		}
		w, err := block.webhook()
		if err != nil {
			return fmt.Errorf("server.notify %q: %w", block.Name, err)
		}
		if slices.ContainsFunc(c.Webhooks, func(o notify.Webhook) bool { return o.Name == w.Name }) {
			return fmt.Errorf("server.notify %q is already defined: each block must have a unique name", w.Name)
		}
		c.Webhooks = append(c.Webhooks, w)
	}
	return nil
}

func (f *notifyFile) webhook() (w notify.Webhook, err error) {
	w = notify.Webhook{Name: f.Name, URLFile: f.URLFile, CAFile: f.CAFile}
	switch {
	case f.URL != nil:
		return w, errors.New("url is not supported, because a webhook's URL is a secret: save the URL in a file that only the agent can read, and set url_file")
	case f.URLFile == "" || strings.Contains(f.URLFile, "://"):
		return w, errors.New("url_file must be the path of a file that contains the webhook's URL")
	case len(f.On) == 0:
		return w, errors.New(`"on" must list at least one event, such as ["deployment-failed"] or ["all"]`)
	case f.Namespaces != nil && len(*f.Namespaces) == 0:
		return w, errors.New("namespaces must not be empty: to include all namespaces, remove the key")
	}
	set(&w.Namespaces, f.Namespaces)
	for _, namespace := range w.Namespaces {
		if err := api.CheckNamespace(namespace); err != nil {
			return w, err
		}
	}
	w.On, err = parseNotifyEvents(f.On, f.Namespaces != nil)
	return w, err
}

// parseNotifyEvents checks event names and expands "all". A webhook that is limited to namespaces usually belongs to a
// team, so it only gets events about nodes and backups if it lists them explicitly.
func parseNotifyEvents(names []string, limited bool) (events []api.NotifyEvent, _ error) {
	all := slices.Contains(names, allNotifyEvents)
	var known []string
	for _, e := range api.NotifyEvents() {
		known = append(known, string(e))
		if slices.Contains(names, string(e)) || (all && (e.Namespaced() || !limited)) {
			events = append(events, e)
		}
	}
	known = append(known, allNotifyEvents)
	for _, name := range names {
		if !slices.Contains(known, name) {
			return nil, unknownNotifyEvent(brief.Text(name, 40), known)
		}
	}
	return events, nil
}

func unknownNotifyEvent(name string, known []string) error {
	const maxDistance = 3
	distance := func(to string) int { return levenshtein.Distance(name, to, nil) }
	closest := slices.MinFunc(known, func(a, b string) int { return distance(a) - distance(b) })
	if distance(closest) <= min(maxDistance, len(name)/2) {
		return fmt.Errorf("unknown event %q; did you mean %q?", name, closest)
	}
	return fmt.Errorf("unknown event %q: must be one of %s", name, strings.Join(known, ", "))
}
