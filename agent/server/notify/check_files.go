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
	return nil
}
