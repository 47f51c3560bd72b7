package notify

import "fmt"

// CheckFiles reads the files that the configuration refers to, and returns the first error. It sends no requests, and
// its errors contain no secrets.
func (c Config) CheckFiles() error {
	for _, w := range c.Webhooks {
		if _, err := (&endpoint{urlFile: w.URLFile, caFile: w.CAFile}).load(); err != nil {
			return fmt.Errorf("notify %q: %w", w.Name, err)
		}
	}
	if t := c.Traces; t != nil {
		if _, err := (&endpoint{headersFile: t.HeadersFile, caFile: t.CAFile}).load(); err != nil {
			return fmt.Errorf("traces: %w", err)
		}
	}
	return nil
}
