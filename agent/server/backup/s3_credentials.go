package backup

import (
	"fmt"
	"os"
	"strings"
)

// credentials are the keys for an S3-compatible store.
type credentials struct {
	id, secret string
	token      string // only for temporary credentials
}

// readCredentials reads lines of the form NAME=VALUE. It accepts both an environment file and an AWS credentials file
// with a single profile. Errors never quote the file's contents.
func readCredentials(path string) (c credentials, _ error) {
	f, err := os.Open(path)
	if err != nil {
		return c, fmt.Errorf("credentials_file: %v", err) // not wrapped, to avoid confusion with a missing backup
	}
	defer f.Close()
	text, err := readAtMost(f, 16<<10)
	if err != nil {
		return c, fmt.Errorf("credentials_file: cannot read %s: %w", path, err)
	}
	fields := map[string]*string{"AWS_ACCESS_KEY_ID": &c.id, "AWS_SECRET_ACCESS_KEY": &c.secret,
		"AWS_SESSION_TOKEN": &c.token}
	for line := range strings.Lines(string(text)) {
		name, value, _ := strings.Cut(strings.TrimPrefix(line, "export "), "=")
		name = strings.ToUpper(strings.TrimSpace(name))
		if field := fields[name]; field != nil {
			if *field != "" {
				return c, fmt.Errorf("credentials_file: %s sets %s twice: keep only one set of keys", path, name)
			}
			*field = strings.Trim(strings.TrimSpace(value), `"'`)
		}
	}
	if c.id == "" || c.secret == "" {
		return c, fmt.Errorf("credentials_file: %s must set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY", path)
	}
	return c, nil
}
